#include "kvserver/data/rdb_decoder.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvserver/data/crc64.h"
#include "kvserver/data/rdb_strings.h"
#include "kvserver/data/text.h"

namespace kv {
namespace {

using rdb::Mark;

constexpr std::string_view kRedisWord = "REDIS";
constexpr std::string_view kValkeyWord = "VALKEY";  // from Valkey 9 on
constexpr int64_t kOldestVersion = 1;
constexpr int64_t kFirstWithChecksum = 5;
constexpr size_t kStep = 1 << 20;

std::string_view DropZeros(std::string_view digits) {
  while (digits.size() > 1 && digits[0] == '0') digits.remove_prefix(1);
  return digits;
}

// What Redis keeps under these numbers.
std::string_view NameOf(uint8_t type) {
  switch (type) {
    case 6:
    case 7:
      return "data of a module";
    case 15:
    case 19:
    case 21:
    case 26:
    case 27:
      return "a stream";
    case 22:
    case 24:
    case 25:
      return "a hash with fields that expire";
    default:
      return "something newer";
  }
}

std::string Quoted(std::string_view key) {
  constexpr size_t kMaxQuoted = 128;
  return absl::StrCat("\"", absl::CHexEscape({key.data(), std::min(key.size(), kMaxQuoted)}), "\"");
}

}  // namespace

// --- In pieces -----------------------------------------------------------------------------------

absl::StatusOr<size_t> RdbDecoder::Read(std::string_view input) {
  const uint64_t start = offset_;
  const bool summed = stage_ != Stage::kChecksum;
  RdbReader reader(input);
  bool more = true;
  while (more && !complete() && offset_ - start < kStep && summed == (stage_ != Stage::kChecksum)) {
    const std::string_view before = reader.rest();
    if (!entry_.has_value()) item_ = offset_;
    more = Step(reader);
    if (!fault_.ok()) return fault_;
    if (!more && !reader.cut_off()) {
      Damaged("malformed");
      return fault_;
    }
    // An entry keeps what it has got; anything else is read anew when more is here.
    if (!more && !entry_.has_value()) reader.Return(before);
    offset_ += before.size() - reader.remaining();
  }
  const auto taken = static_cast<size_t>(offset_ - start);
  if (summed) checksum_ = Crc64(input.substr(0, taken), checksum_);
  return taken;
}

bool RdbDecoder::Damaged(const std::string& what) {
  fault_ = absl::DataLossError(absl::StrCat("at offset ", item_, ": ", what));
  return false;
}

bool RdbDecoder::Lacking(const std::string& what) {
  fault_ = absl::UnimplementedError(absl::StrCat("at offset ", item_, ": ", what));
  return false;
}

bool RdbDecoder::Step(RdbReader& reader) {
  switch (stage_) {
    case Stage::kVersion:
      return ReadVersion(reader);
    case Stage::kHead:
    case Stage::kItems:
      return entry_.has_value() ? ReadEntry(reader) : ReadItem(reader);
    case Stage::kChecksum:
      return ReadChecksum(reader);
    case Stage::kComplete:
      break;
  }
  return false;
}

bool RdbDecoder::ReadVersion(RdbReader& reader) {
  std::string_view text;
  int64_t version = 0;
  // Refuses strangers at their first byte.
  const std::string_view magic = reader.rest().starts_with('V') ? kValkeyWord : kRedisWord;
  const std::string_view word = reader.rest().substr(0, magic.size());
  if (!magic.starts_with(word)) return Damaged("this is no RDB file");
  if (!reader.Take(rdb::kMagic.size(), &text)) return false;
  if (!ParseInt(DropZeros(text.substr(magic.size())), &version) || version < kOldestVersion) {
    return Damaged("this is no RDB file");
  }
  if (magic == kValkeyWord ? version != kValkeyRdbVersion : version > kNewestRedisRdbVersion) {
    return Lacking(absl::StrCat("RDB version ", version, " is not known here, only up to ",
                                kNewestRedisRdbVersion, ", that of Redis 8.8, and ",
                                kValkeyRdbVersion, ", that of Valkey 9"));
  }
  has_checksum_ = version >= kFirstWithChecksum;
  stage_ = Stage::kHead;
  return true;
}

bool RdbDecoder::ReadItem(RdbReader& reader) {
  uint8_t byte = 0;
  uint64_t number = 0;
  uint64_t expiring = 0;
  if (!reader.ReadByte(&byte)) return false;
  const auto mark = static_cast<Mark>(byte);
  if (mark == Mark::kAux) return ReadAux(reader);
  stage_ = Stage::kItems;
  switch (mark) {
    case Mark::kAux:
      break;
    case Mark::kEnd:
      stage_ = has_checksum_ ? Stage::kChecksum : Stage::kComplete;
      return true;
    case Mark::kSelect:
      if (!reader.ReadLength(&number)) return false;
      if (number == 0) return true;
      return Lacking(absl::StrCat("keys of database ", number, ", but there is only 0 here"));
    case Mark::kResize:
      return reader.ReadLength(&number) && reader.ReadLength(&expiring);
    case Mark::kSlotSizes:  // The slot, its keys, and those of them that expire.
      return reader.ReadLength(&number) && reader.ReadLength(&number) &&
             reader.ReadLength(&expiring);
    case Mark::kKeyMetadataOrImport:
      return Lacking(
          "a module's metadata of a key (Redis) or an unfinished import of slots (Valkey), which "
          "kvserver has not");
    case Mark::kExpiryMs:
      return ReadExpiry(reader, /*width=*/8, /*unit_ms=*/1);
    case Mark::kExpirySeconds:
      return ReadExpiry(reader, /*width=*/4, /*unit_ms=*/1000);
    case Mark::kIdleTime:
      return reader.ReadLength(&number);
    case Mark::kFrequency:
      return reader.ReadByte(&byte);
    case Mark::kFunctions:
      return Lacking("a function library, which kvserver has not");
    case Mark::kModuleAux:
      return Lacking("data of a module, which kvserver has not");
  }
  return BeginEntry(reader, byte);
}

bool RdbDecoder::ReadExpiry(RdbReader& reader, size_t width, int64_t unit_ms) {
  uint64_t time = 0;
  if (!reader.ReadLittleEndian(width, &time)) return false;
  expires_at_ms_ = static_cast<int64_t>(time) * unit_ms;
  return *expires_at_ms_ >= 0 || Damaged("a negative expiry");
}

bool RdbDecoder::ReadAux(RdbReader& reader) {
  std::string name;
  std::string value;
  if (!reader.ReadString(&name) || !reader.ReadString(&value)) return false;
  RdbHead& head = contents_.head;
  const bool number = name == rdb::kOffset || name == rdb::kHistory || name == "ctime";
  int64_t parsed = 0;
  if (number && (!ParseInt(value, &parsed) || parsed < 0)) {
    return Damaged(absl::StrCat("the field ", name, " is no number"));
  }
  if (name == rdb::kStreamId) head.stream_id = value;
  if (name == rdb::kShardId) head.shard_id = value;
  if (name == rdb::kOffset) head.offset = static_cast<uint64_t>(parsed);
  if (name == rdb::kHistory) head.history = static_cast<uint64_t>(parsed);
  if (name == "ctime") head.created_s = parsed;
  return true;
}

bool RdbDecoder::BeginEntry(RdbReader& reader, uint8_t type) {
  std::string key;
  if (!reader.ReadString(&key)) return false;
  if (!ValueReader::Knows(type)) {
    return Lacking(absl::StrCat("the key ", Quoted(key), " holds ", std::string(NameOf(type)),
                                " (type ", type, "), which kvserver has not"));
  }
  entry_.emplace(Unfinished{std::move(key), ValueReader(type)});
  return ReadEntry(reader);
}

bool RdbDecoder::ReadEntry(RdbReader& reader) {
  if (!entry_->value.Read(reader)) return false;
  bool created = false;
  Entry* entry = keyspace_.Upsert(entry_->key, &created);
  if (!created) return Damaged(absl::StrCat("a second key ", Quoted(entry_->key)));
  entry->value = std::move(entry_->value.value());
  entry_.reset();
  if (expires_at_ms_.has_value()) keyspace_.SetExpiry(entry, *expires_at_ms_);
  expires_at_ms_.reset();
  ++contents_.keys;
  return true;
}

bool RdbDecoder::ReadChecksum(RdbReader& reader) {
  uint64_t checksum = 0;
  if (!reader.ReadLittleEndian(8, &checksum)) return false;
  // 0: whoever wrote it was told to do without.
  if (checksum != 0 && checksum != checksum_) return Damaged("the checksum is wrong");
  stage_ = Stage::kComplete;
  return true;
}

// --- Files ---------------------------------------------------------------------------------------

namespace {

absl::Status FileFault(const std::string& path) {
  const std::string text = absl::StrCat("Can't read ", path, ": ", std::strerror(errno));
  return errno == ENOENT ? absl::NotFoundError(text) : absl::UnavailableError(text);
}

// A file's bytes, for as long as this lives.
class MappedFile {
 public:
  ~MappedFile() {
    if (bytes_ != MAP_FAILED) munmap(bytes_, size_);
    if (fd_ >= 0) close(fd_);
  }
  MappedFile() = default;
  MappedFile(const MappedFile&) = delete;
  MappedFile& operator=(const MappedFile&) = delete;

  absl::Status Open(const std::string& path) {
    struct stat status = {};
    fd_ = open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd_ < 0 || fstat(fd_, &status) != 0) return FileFault(path);
    size_ = static_cast<size_t>(status.st_size);
    if (size_ == 0) return absl::OkStatus();
    bytes_ = mmap(nullptr, size_, PROT_READ, MAP_PRIVATE, fd_, 0);
    if (bytes_ == MAP_FAILED) return FileFault(path);
    madvise(bytes_, size_, MADV_SEQUENTIAL);
    return absl::OkStatus();
  }
  std::string_view view() const {
    return bytes_ == MAP_FAILED ? std::string_view()
                                : std::string_view(static_cast<const char*>(bytes_), size_);
  }

 private:
  int fd_ = -1;
  void* bytes_ = MAP_FAILED;
  size_t size_ = 0;
};

}  // namespace

absl::StatusOr<RdbContents> DecodeRdb(std::string_view file, Keyspace& keyspace,
                                      absl::FunctionRef<void(size_t)> progress) {
  const ExpiryMode mode = keyspace.expiry_mode();
  keyspace.set_expiry_mode(ExpiryMode::kIgnore);
  RdbDecoder decoder(&keyspace);
  absl::StatusOr<size_t> taken = 1;
  while (taken.ok() && *taken > 0) {
    taken = decoder.Read(file.substr(decoder.offset()));
    progress(decoder.offset());
  }
  keyspace.set_expiry_mode(mode);
  if (!taken.ok()) return taken.status();
  const size_t left = file.size() - decoder.offset();
  if (!decoder.complete()) {
    return absl::DataLossError(
        absl::StrCat("at offset ", decoder.offset(), ": the file ends in the middle"));
  }
  if (left == 0) return decoder.contents();
  return absl::DataLossError(
      absl::StrCat("at offset ", decoder.offset(), ": ", left, " bytes behind the end"));
}

absl::Status WithMappedFile(const std::string& path,
                            absl::FunctionRef<absl::Status(std::string_view bytes)> read) {
  MappedFile file;
  const absl::Status status = file.Open(path);
  return status.ok() ? read(file.view()) : status;
}

std::optional<RdbHead> HeadOfRdbFile(const std::string& path) {
  constexpr size_t kLongestHead = 4096;
  MappedFile file;
  if (!file.Open(path).ok()) return std::nullopt;
  Keyspace first_keys;
  first_keys.set_expiry_mode(ExpiryMode::kIgnore);
  RdbDecoder decoder(&first_keys);
  decoder.Read(file.view().substr(0, kLongestHead)).IgnoreError();
  if (!decoder.has_head()) return std::nullopt;
  return decoder.contents().head;
}

absl::StatusOr<RdbContents> LoadRdbFile(const std::string& path, Keyspace& keyspace,
                                        absl::FunctionRef<void(size_t read, size_t all)> progress) {
  MappedFile file;
  if (absl::Status status = file.Open(path); !status.ok()) return status;
  const std::string_view bytes = file.view();
  return DecodeRdb(bytes, keyspace, [&](size_t read) { progress(read, bytes.size()); });
}

}  // namespace kv
