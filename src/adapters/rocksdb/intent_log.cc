// A frame consists of sectors of 512 bytes, and of zeros up to the end of its last block. A sector
// is
//
//   a stamp      16 bytes: the id of the log, and the position of the frame
//   data         492 bytes. The data of a frame are a length in four bytes, and then the changes.
//   a checksum   4 bytes: the CRC32C of all that, xor the sector's offset in the file
//
// Numbers have their high byte first. The value of a mark is a stamp, and then its file_bytes.

#include "adapters/rocksdb/intent_log.h"

#include <rocksdb/write_batch.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "adapters/rocksdb/changes.h"
#include "adapters/rocksdb/crc32c.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/unsynced_writes.h"

namespace clusterkit::rocks {
namespace {

constexpr char kMarkKey[] = "\xff\xfdmark", kVersionWithMark[] = "2";
constexpr size_t kSector = 512, kStampBytes = 16, kSumBytes = 4, kLengthBytes = 4;
constexpr size_t kSummedBytes = kSector - kSumBytes, kDataBytes = kSummedBytes - kStampBytes;
constexpr size_t kRingBytes = IntentLog::kBlocks * IntentLog::kBlockBytes;

std::string StampOf(const IntentLog::Mark& mark) {
  return NumberKey(NumberKey("", mark.id), mark.position);
}
IntentLog::Mark MarkIn(std::string_view stamp) {
  return {NumberIn(stamp.substr(0, 8)), NumberIn(stamp.substr(8, 8))};
}
size_t OffsetOf(uint64_t position) {
  return position % IntentLog::kBlocks * IntentLog::kBlockBytes;
}

uint32_t SumOf(std::string_view sector, size_t offset) {
  return Crc32c(sector.substr(0, kSummedBytes)) ^ static_cast<uint32_t>(offset);
}
bool HasItsSum(std::string_view sector, size_t offset) {
  return NumberIn(sector.substr(kSummedBytes)) == SumOf(sector, offset);
}

// Empty: no intact frame begins at the mark.
std::optional<std::string> ReadFrame(std::string_view ring, const IntentLog::Mark& mark) {
  const std::string stamp = StampOf(mark);
  std::string data;
  for (size_t done = 0; done < kRingBytes; done += kSector) {
    const size_t offset = (OffsetOf(mark.position) + done) % kRingBytes;
    const std::string_view sector = ring.substr(std::min(offset, ring.size()), kSector);
    if (!sector.starts_with(stamp) || !HasItsSum(sector, offset)) break;
    data += sector.substr(kStampBytes, kDataBytes);
    const uint64_t length = NumberIn(std::string_view(data).substr(0, kLengthBytes));
    if (data.size() >= kLengthBytes + length) return data.substr(kLengthBytes, length);
  }
  return std::nullopt;
}

enum class Ending : uint8_t { kClean, kTorn, kDamaged };

// What became of the frame at `end`, which is not intact. Each frame is synced before the next one
// is written, so a later frame proves damage. A disk tears only between sectors, so a sector that
// has either its stamp or its checksum, and not both, proves damage too.
Ending JudgeEnding(std::string_view ring, const IntentLog::Mark& end) {
  Ending ending = Ending::kClean;
  bool has_frames = false;
  for (size_t offset = 0; offset < ring.size(); offset += kSector) {
    const std::string_view sector = ring.substr(offset, kSector);
    const uint64_t id = MarkIn(sector).id, position = MarkIn(sector).position;
    has_frames = has_frames || id == end.id;
    if (id == 0 || (id != end.id && position != end.position)) continue;
    const bool stamped = id == end.id && position == end.position;
    if (!HasItsSum(sector, offset)) {
      if (stamped || HasItsSum(StampOf(end).append(sector.substr(kStampBytes)), offset))
        return Ending::kDamaged;
    } else if (id == end.id && position > end.position) {
      return Ending::kDamaged;
    } else if (stamped) {
      ending = Ending::kTorn;
    }
  }
  const bool lost = ring.size() < end.file_bytes || (end.file_bytes > 0 && !has_frames);
  return lost ? Ending::kDamaged : ending;
}

}  // namespace

::rocksdb::Status IntentLog::PutMark(const std::optional<Mark>& mark,
                                     ::rocksdb::WriteBatch& batch) {
  ::rocksdb::Status status = mark ? batch.Put(kMarkKey, NumberKey(StampOf(*mark), mark->file_bytes))
                                  : batch.Delete(kMarkKey);
  if (!status.ok()) return status;
  return mark ? batch.Put(Database::kVersionKey, kVersionWithMark)
              : batch.Delete(Database::kVersionKey);
}

::rocksdb::Status IntentLog::Recover(::rocksdb::DB& db, ::rocksdb::Env& env, Recovered& recovered) {
  std::string version, stamp, ring;
  ::rocksdb::Status status = db.Get({}, Database::kVersionKey, &version);
  if (status.ok()) status = db.Get({}, kMarkKey, &stamp);
  // Database::Open refuses a later version.
  if (status.IsNotFound() || (status.ok() && version != kVersionWithMark)) return {};
  if (!status.ok()) return status;
  recovered.in_use = true;
  const std::string path = db.GetName() + kName;
  if (stamp.size() != kStampBytes + sizeof(uint64_t) || env.FileExists(path).IsNotFound())
    return ::rocksdb::Status::Corruption("the file INTENT_LOG, with the newest writes, is missing");
  status = ::rocksdb::ReadFileToString(&env, path, &ring);
  if (!status.ok()) return status;
  ring.resize(std::min(ring.size() / kSector * kSector, kRingBytes));
  Mark end = MarkIn(stamp);
  end.file_bytes = NumberIn(stamp);
  while (const std::optional<std::string> changes = ReadFrame(ring, end)) {
    recovered.changes += *changes;
    end.position += BlocksFor(changes->size());
  }
  const Ending ending = JudgeEnding(ring, end);
  recovered.torn = ending == Ending::kTorn;
  if (ending != Ending::kDamaged) return {};
  return ::rocksdb::Status::Corruption(absl::StrCat(
      "INTENT_LOG lacks the write at byte ", OffsetOf(end.position), ", which had been synced"));
}

// The file grows in its first lap, so a start writes no zeros and an idle node takes no space.
::rocksdb::Status IntentLog::Open(::rocksdb::Env& env, const std::string& folder, uint64_t id) {
  end_ = {id, 0};
  const std::string path = folder + kName;
  ::rocksdb::Status status;
  if (!env.FileExists(path).ok())
    status = ::rocksdb::WriteStringToFile(&env, "", path, /*should_sync=*/true);
  if (status.ok()) status = SyncFolder(env, folder);
  return status.ok() ? env.NewRandomRWFile(path, &file_, {}) : status;
}

uint64_t IntentLog::BlocksFor(size_t bytes) {
  constexpr size_t kPerBlock = kBlockBytes / kSector * kDataBytes;
  return (kLengthBytes + bytes + kPerBlock - 1) / kPerBlock;
}

::rocksdb::Status IntentLog::Append(std::string_view changes) {
  const uint64_t blocks = BlocksFor(changes.size());
  const size_t offset = OffsetOf(end_.position);
  const std::string stamp = StampOf(end_);
  frame_.clear();
  for (size_t at = 0; at == 0 || !changes.empty(); at += kSector) {
    frame_ += stamp;
    if (at == 0) frame_ += NumberKey("", changes.size(), kLengthBytes);
    const std::string_view part = changes.substr(0, at + kSummedBytes - frame_.size());
    changes.remove_prefix(part.size());
    frame_.append(part).resize(at + kSummedBytes);
    const uint32_t sum = SumOf(std::string_view(frame_).substr(at), (offset + at) % kRingBytes);
    frame_ += NumberKey("", sum, kSumBytes);
  }
  frame_.resize(blocks * kBlockBytes);
  const std::string_view frame = frame_, first = frame.substr(0, kRingBytes - offset);
  ::rocksdb::Status status = file_->Write(offset, first);
  if (status.ok() && first.size() < frame.size())
    status = file_->Write(0, frame.substr(first.size()));
  if (status.ok()) status = file_->Sync();
  end_.position += blocks;
  end_.file_bytes = std::max<uint64_t>(end_.file_bytes, offset + first.size());
  return status;
}

}  // namespace clusterkit::rocks
