#include "adapters/rocksdb/recovery_env.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/os/private_files.h"
#include "adapters/rocksdb/crc32c.h"
#include "adapters/rocksdb/synced_lengths.h"
#include "base/byte_order.h"

namespace clusterkit::rocks {

// How far a write-ahead log or a MANIFEST of RocksDB is whole, and what lies behind that point.

struct LogScan {
  uint64_t bytes = 0;        // Of the file.
  uint64_t whole_bytes = 0;  // The records up to here are intact.

  // The rest holds other bytes than were written. Otherwise it is the beginning of one record.
  bool spoilt = false;
  // The rest ends in zeros that begin with it, or at the border of a sector.
  bool zeroed = false;
  // The first broken record differs from an intact one in a single bit.
  bool bit_flipped = false;
  // A record begins behind the broken one, and was written after it.
  bool record_follows = false;
  // The file has the format of recycled logs, which releases up to 0.4 let a program choose. The
  // fields above, but for `bytes`, then mean nothing.
  bool recycled = false;

  // Of a write-ahead log: the sequence number of its first record, and of the record that would
  // follow the intact ones. They are empty without such records, and if the log is compressed.
  std::optional<uint64_t> first_sequence, next_sequence;
};

// Reads `file` to its end. `has_batches`: it is a write-ahead log.
::rocksdb::IOStatus ScanLog(::rocksdb::FSSequentialFile& file, bool has_batches, LogScan& scan);

namespace {

constexpr size_t kLogBlockBytes = 32 << 10, kSectorBytes = 512;
constexpr size_t kLengthAt = 4, kTypeAt = 6, kFragmentHeadBytes = 7, kBatchHeadBytes = 12;

// Any other type is a record of one fragment, in which RocksDB describes the log.
enum FragmentType : uint8_t { kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4, kCompression = 9 };

// In these functions `rest` reaches from the head of a fragment to the end of its block.
size_t FragmentBytes(std::string_view rest) {
  return kFragmentHeadBytes + NumberOf<std::endian::little>(rest.substr(kLengthAt, 2));
}

// The bits in which the fragment's checksum is wrong. Empty: the fragment does not fit.
std::optional<uint32_t> ChecksumError(std::string_view rest, size_t more_head_bytes = 0) {
  constexpr uint32_t kMask = 0xa282ead8;  // RocksDB rotates each checksum, and adds this.
  const size_t bytes = FragmentBytes(rest) + more_head_bytes;
  if (bytes > rest.size()) return std::nullopt;
  const auto stored =
      static_cast<uint32_t>(NumberOf<std::endian::little>(rest.substr(0, kLengthAt)));
  return std::rotl(stored - kMask, 15) ^ Crc32c(rest.substr(kTypeAt, bytes - kTypeAt));
}

bool IsIntact(std::string_view rest) { return rest[kTypeAt] != 0 && ChecksumError(rest) == 0U; }

// Such a fragment has a type of its own, and the number of its log in four more bytes.
bool IsRecyclable(std::string_view rest) {
  return rest[kTypeAt] > kLast && rest[kTypeAt] < kCompression && ChecksumError(rest, 4) == 0U;
}

// A byte that is zero does not count, because it may be all that a lost sector had of the fragment.
bool HasFlippedBit(std::string_view rest) {
  std::string mended(rest);
  for (size_t at = 0; at < kTypeAt; ++at) {
    for (int bit = 0; bit < 8 && rest[at] != 0; ++bit) {
      mended[at] = static_cast<char>(rest[at] ^ (1 << bit));
      if (IsIntact(mended)) return true;
    }
    mended[at] = rest[at];
  }
  const std::optional<uint32_t> error = ChecksumError(rest);
  if (!error) return false;
  // A CRC is linear, so the error that one bit causes depends only on its distance from the end.
  constexpr uint32_t kPolynomial = 0x82f63b78;
  uint32_t caused = 1;
  for (size_t at = FragmentBytes(rest); at-- > kTypeAt;) {
    for (int bit = 0; bit < 8; ++bit) {
      caused = caused >> 1 ^ ((caused & 1) != 0 ? kPolynomial : 0);
      if (caused == *error) return rest[at] != 0;
    }
  }
  return false;
}

class LogScanner {
 public:
  explicit LogScanner(bool has_batches) : has_batches_(has_batches) {}

  void Take(std::string_view block) {
    for (size_t at = 0; at + kFragmentHeadBytes <= block.size() && !scan_.record_follows;) {
      const std::string_view rest = block.substr(at);
      const auto type = static_cast<uint8_t>(rest[kTypeAt]);
      // Behind the break each byte may begin a fragment, and most are ruled out by their type.
      if ((broken_ && type > kLast) || !IsIntact(rest)) {
        if (!broken_) Break(rest, /*room=*/kLogBlockBytes - at);
        ++at;
        continue;
      }
      const std::string_view data = rest.substr(0, FragmentBytes(rest)).substr(kFragmentHeadBytes);
      at += FragmentBytes(rest);
      const bool continues = type == kMiddle || type == kLast;
      if (!broken_ && continues != in_record_) broken_ = scan_.spoilt = true;
      if (broken_) {
        scan_.record_follows = !continues && !IsStale(data);
      } else {
        Accept(type, data, /*end=*/scan_.bytes + at);
      }
    }
    if (const size_t last = block.find_last_not_of('\0'); last != std::string_view::npos)
      zeros_from_ = scan_.bytes + last + 1;
    scan_.bytes += block.size();
  }

  LogScan Finish() {
    const uint64_t border = (zeros_from_ + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
    scan_.spoilt = scan_.spoilt || scan_.record_follows;
    scan_.zeroed = scan_.spoilt && (zeros_from_ <= scan_.whole_bytes || border < scan_.bytes);
    return scan_;
  }

 private:
  void Accept(uint8_t type, std::string_view data, uint64_t end) {
    if (!in_record_) head_.clear();
    head_.append(data.substr(0, kBatchHeadBytes - head_.size()));
    in_record_ = type == kFirst || type == kMiddle;
    if (in_record_) return;
    scan_.whole_bytes = end;
    if (type == kCompression) has_batches_ = false;
    if (!has_batches_ || type > kLast || head_.size() < kBatchHeadBytes) return;
    const uint64_t sequence = NumberOf<std::endian::little>(head_.substr(0, 8));
    if (!scan_.first_sequence) scan_.first_sequence = sequence;
    scan_.next_sequence = sequence + NumberOf<std::endian::little>(head_.substr(8));
  }

  void Break(std::string_view rest, size_t room) {
    broken_ = true;
    scan_.recycled = IsRecyclable(rest);
    scan_.bit_flipped = HasFlippedBit(rest);
    const bool cut = FragmentBytes(rest) > rest.size() && FragmentBytes(rest) <= room;
    scan_.spoilt = !cut || scan_.bit_flipped;
  }

  // A file system may show the blocks of a deleted log in place of those that it has not written.
  bool IsStale(std::string_view data) const {
    return scan_.next_sequence && data.size() >= 8 &&
           NumberOf<std::endian::little>(data.substr(0, 8)) <= *scan_.next_sequence;
  }

  bool has_batches_;
  LogScan scan_;
  bool broken_ = false;
  bool in_record_ = false;  // The last fragment has not ended its record.
  std::string head_;        // The first bytes of that record.
  uint64_t zeros_from_ = 0;
};

}  // namespace

::rocksdb::IOStatus ScanLog(::rocksdb::FSSequentialFile& file, bool has_batches, LogScan& scan) {
  LogScanner scanner(has_batches);
  std::string buffer(kLogBlockBytes, '\0');
  ::rocksdb::Slice block;
  do {
    ::rocksdb::IOStatus read = file.Read(buffer.size(), {}, &block, buffer.data(), nullptr);
    if (!read.ok()) return read;
    scanner.Take({block.data(), block.size()});
  } while (block.size() == buffer.size());
  scan = scanner.Finish();
  return {};
}

// RocksDB's text log, the file LOG.

// A thread-safe logger that drops the lines which it cannot write, and all if it cannot create the
// file. RocksDB's own logger fails an assertion at the first line after a failed write.
std::shared_ptr<::rocksdb::Logger> OpenTextLog(const std::string& path);

namespace {

class TextLog final : public ::rocksdb::Logger {
 public:
  explicit TextLog(const std::string& path)
      : file_(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC,
                   os::kPrivateFile)) {}
  ~TextLog() override {
    if (file_ >= 0) close(file_);
  }

  using Logger::Logv;
  // It allocates nothing, because no exception may pass through RocksDB. A longer text is cut off.
  [[gnu::format(printf, 2, 0)]] void Logv(const char* format, va_list arguments) override {
    std::array<char, size_t{16} << 10> line;
    timespec now = {};
    clock_gettime(CLOCK_REALTIME, &now);
    std::tm time = {};
    gmtime_r(&now.tv_sec, &time);
    size_t size = std::strftime(line.data(), line.size(), "%FT%T", &time);
    const auto advance = [&](int wanted) {
      size = std::min(size + static_cast<size_t>(std::max(wanted, 0)), line.size() - 1);
    };
    advance(std::snprintf(&line[size], line.size() - size, ".%06ldZ ", now.tv_nsec / 1000));
    advance(std::vsnprintf(&line[size], line.size() - size, format, arguments));
    if (line[size - 1] != '\n') line[size++] = '\n';
    bytes_ += static_cast<size_t>(std::max<ssize_t>(write(file_, line.data(), size), 0));
  }
  size_t GetLogFileSize() const override { return bytes_; }

 private:
  ::rocksdb::Status CloseImpl() override { return {}; }

  const int file_;
  std::atomic<size_t> bytes_ = 0;
};

}  // namespace

std::shared_ptr<::rocksdb::Logger> OpenTextLog(const std::string& path) {
  return std::make_shared<TextLog>(path);
}

namespace {

using ::rocksdb::IODebugContext;
using ::rocksdb::IOOptions;
using ::rocksdb::IOStatus;

std::string FileName(const std::string& path) { return std::filesystem::path(path).filename(); }

class FilePrefix final : public ::rocksdb::FSSequentialFileOwnerWrapper {
 public:
  FilePrefix(std::unique_ptr<::rocksdb::FSSequentialFile> file, uint64_t bytes)
      : FSSequentialFileOwnerWrapper(std::move(file)), left_(bytes) {}

  IOStatus Read(size_t bytes, const IOOptions& options, ::rocksdb::Slice* result, char* scratch,
                IODebugContext* debug) override {
    IOStatus status = FSSequentialFileOwnerWrapper::Read(std::min<uint64_t>(bytes, left_), options,
                                                         result, scratch, debug);
    if (status.ok()) left_ -= result->size();
    return status;
  }

 private:
  uint64_t left_;
};

IOStatus SyncedDamage(const std::string& path, uint64_t at) {
  return IOStatus::Corruption(
      absl::StrCat(FileName(path), " is broken at byte ", at, ", which had been synced"));
}

}  // namespace

class RecoveryEnv::Files final : public ::rocksdb::FileSystemWrapper {
 public:
  Files(const ::rocksdb::Env& base, Logs logs, OnSpoilt on_spoilt)
      : FileSystemWrapper(base.GetFileSystem()),
        logs_(logs),
        on_spoilt_(std::move(on_spoilt)),
        synced_(*target(), *base.GetSystemClock()) {}

  const char* Name() const override { return "clusterkit"; }
  uint64_t dropped_bytes() const { return dropped_bytes_; }
  SyncedLengths& synced() { return synced_; }

  IOStatus NewWritableFile(const std::string& path, const ::rocksdb::FileOptions& options,
                           std::unique_ptr<::rocksdb::FSWritableFile>* file,
                           IODebugContext* debug) override {
    IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok()) os::Narrow(path);
    if (status.ok() && IsManifest(path)) *file = synced_.WatchManifest(std::move(*file), path);
    if (status.ok() && IsWriteAheadLog(path)) *file = synced_.WatchLog(std::move(*file), path);
    return status;
  }

  // A table may be outside of the database's folder.
  IOStatus NewRandomAccessFile(const std::string& path, const ::rocksdb::FileOptions& options,
                               std::unique_ptr<::rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    os::Narrow(path);
    return target()->NewRandomAccessFile(path, options, file, debug);
  }

  IOStatus NewSequentialFile(const std::string& path, const ::rocksdb::FileOptions& options,
                             std::unique_ptr<::rocksdb::FSSequentialFile>* file,
                             IODebugContext* debug) override {
    const bool is_log = IsWriteAheadLog(path);
    IOStatus status = target()->NewSequentialFile(path, options, file, debug);
    if (!is_log && !IsManifest(path)) return status;
    LogScan scan;
    if (status.ok()) status = ScanLog(**file, is_log, scan);
    uint64_t shown = scan.whole_bytes;
    if (status.ok()) {
      status = is_log ? JudgeLog(path, scan, shown) : JudgeManifest(path, scan, shown);
    } else if (is_log) {
      ended_ = true;
    }
    if (status.ok()) status = target()->NewSequentialFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<FilePrefix>(std::move(*file), shown);
    return status;
  }

 private:
  struct Log {
    std::string path;
    LogScan scan;
  };

  IOStatus JudgeManifest(const std::string& path, const LogScan& scan, uint64_t& shown) const {
    if (const std::optional<uint64_t> synced = synced_.Of(path)) {
      if (scan.whole_bytes < *synced) return SyncedDamage(path, scan.whole_bytes);
      return JudgeLostLog(path);
    }
    if (!scan.zeroed || scan.record_follows) shown = scan.bytes;  // RocksDB judges it.
    return {};
  }

  // Only beside a MANIFEST of this store, because a repair by RocksDB's own tool leaves no log.
  IOStatus JudgeLostLog(const std::string& manifest) const {
    const std::optional<std::string> lost = synced_.LostLogBeside(manifest);
    if (lost && logs_ == Logs::kSynced) {
      return IOStatus::Corruption(
          absl::StrCat("the write-ahead log ", *lost, ", which SYNCED_LOG names, is missing"));
    }
    return lost && on_spoilt_ ? ::rocksdb::status_to_io_status(on_spoilt_()) : IOStatus();
  }

  // RocksDB reads the logs that it needs, from the oldest to the newest.
  IOStatus JudgeLog(const std::string& path, const LogScan& scan, uint64_t& shown) {
    if (scan.recycled) {
      shown = scan.bytes;  // RocksDB judges it.
      return {};
    }
    const bool gap = previous_ && scan.whole_bytes > 0 &&
                     (!scan.first_sequence || scan.first_sequence != previous_->scan.next_sequence);
    const bool cut_short = scan.whole_bytes < synced_.Of(path).value_or(0);
    if (logs_ == Logs::kSynced) {
      if (gap && previous_->scan.whole_bytes < previous_->scan.bytes)
        return SyncedDamage(previous_->path, previous_->scan.whole_bytes);
      if (cut_short || scan.record_follows || scan.bit_flipped)
        return SyncedDamage(path, scan.whole_bytes);
    } else {
      ended_ = ended_ || gap;
      if (ended_) shown = 0;
    }
    dropped_bytes_ += scan.bytes - shown;
    if (!previous_ || scan.bytes > 0) previous_ = {path, scan};
    if (!on_spoilt_ || !(cut_short || scan.spoilt || ended_)) return {};
    return ::rocksdb::status_to_io_status(on_spoilt_());
  }

  const Logs logs_;
  const OnSpoilt on_spoilt_;
  SyncedLengths synced_;
  std::optional<Log> previous_;
  bool ended_ = false;  // Records are missing, so the later logs do not count.
  uint64_t dropped_bytes_ = 0;
};

RecoveryEnv::RecoveryEnv(::rocksdb::Env* base, Logs logs, OnSpoilt on_spoilt) : EnvWrapper(base) {
  file_system_ = std::make_shared<Files>(*base, logs, std::move(on_spoilt));
  system_clock_ = base->GetSystemClock();
}

::rocksdb::Status RecoveryEnv::NewLogger(const std::string& path,
                                         std::shared_ptr<::rocksdb::Logger>* logger) {
  *logger = OpenTextLog(path);
  return {};
}

uint64_t RecoveryEnv::dropped_bytes() const {
  return static_cast<const Files&>(*file_system_).dropped_bytes();
}

void RecoveryEnv::NoteSyncedLog() { static_cast<Files&>(*file_system_).synced().NoteLog(); }

}  // namespace clusterkit::rocks
