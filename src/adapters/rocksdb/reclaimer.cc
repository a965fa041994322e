#include "adapters/rocksdb/reclaimer.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

#include "adapters/rocksdb/database.h"
#include "base/disk_space.h"

namespace clusterkit::rocks {

uint64_t BytesOf(::rocksdb::DB& db, ::rocksdb::ColumnFamilyHandle* family) {
  using Properties = ::rocksdb::DB::Properties;
  uint64_t sum = 0;
  for (const std::string* property :
       {&Properties::kLiveSstFilesSize, &Properties::kLiveBlobFileSize,
        &Properties::kCurSizeAllMemTables}) {
    uint64_t bytes = 0;
    if (db.GetIntProperty(family, *property, &bytes)) sum += bytes;
  }
  return sum;
}

// Amid a mass deletion a compaction would take the cores from the writes, and soon be repeated. A
// steady rate of deletes puts it off for 64 rounds at most.
bool IsWorthCompacting(uint64_t bytes, uint64_t deleted, uint64_t lately, bool tight) {
  if (tight) return deleted >= bytes / 16;
  return deleted >= std::max(bytes / 4, uint64_t{4} << 20) && lately <= deleted / 64;
}

Reclaimer::Reclaimer(::rocksdb::DB& db) : db_(db) {}

absl::Status Reclaimer::Start() {
  return thread_.Start("ck-reclaim", [this] { Run(); });
}

Reclaimer::~Reclaimer() {
  Stop();
  thread_.Join();
}

void Reclaimer::Stop() {
  {
    const std::lock_guard lock(mutex_);
    if (ended_.exchange(true)) return;
  }
  ends_.notify_one();
  db_.DisableManualCompaction();
}

void Reclaimer::OnDeleted(const FamilyPtr& family, uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  if (const auto found = deleted_.find(family); found != deleted_.end()) found->second += bytes;
}

void Reclaimer::OnCreated(const FamilyPtr& family) {
  const std::lock_guard lock(mutex_);
  deleted_.try_emplace(family);
}

void Reclaimer::OnDropped(const FamilyPtr& family) {
  const std::lock_guard lock(mutex_);
  deleted_.erase(family);
  dropped_ = true;
}

// A compaction that fills the disk would stop all writes. So a large family is compacted in ranges
// of slots, and one pass rewrites only the oldest files of large values.
uint64_t Reclaimer::Compact(const FamilyPtr& family, uint64_t deleted, uint64_t lately) {
  std::error_code error;
  const std::filesystem::space_info disk = std::filesystem::space(db_.GetName(), error);
  const bool tight = !error && disk.available < DiskMargin(disk.capacity);
  const uint64_t bytes = BytesOf(db_, family.get());
  if (!IsWorthCompacting(bytes, deleted, lately, tight)) return 0;
  const uint64_t live = bytes - std::min(bytes, deleted), room = disk.available / 2;
  const bool at_once = error || live <= room;
  const double share = at_once ? 1 : static_cast<double>(room) / static_cast<double>(live);
  if (!at_once && disk.available < DiskReserve(disk.capacity) / 4) return 0;
  ::rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.bottommost_level_compaction = ::rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.blob_garbage_collection_policy = ::rocksdb::BlobGarbageCollectionPolicy::kForce;
  options.blob_garbage_collection_age_cutoff = share;
  std::string first;
  for (uint32_t slot = 1; !at_once && slot <= kSlotCount; ++slot) {
    const std::string end = Database::Key(slot);
    const ::rocksdb::Range range(first, end);
    uint64_t stored = 0;
    db_.GetApproximateSizes(family.get(), &range, 1, &stored).PermitUncheckedError();
    if (stored < room / 4) continue;
    if (!db_.CompactRange(options, family.get(), &range.start, &range.limit).ok()) return 0;
    first = end;
  }
  const ::rocksdb::Slice rest(first);
  if (!db_.CompactRange(options, family.get(), &rest, nullptr).ok()) return 0;
  const uint64_t freed = bytes - std::min(bytes, BytesOf(db_, family.get()));
  return std::clamp(
      freed,
      at_once ? deleted
              : std::min(deleted, static_cast<uint64_t>(share * static_cast<double>(deleted))),
      deleted);
}

void Reclaimer::Run() {
  constexpr std::chrono::seconds kBetweenRounds(2), kBetweenFlushes(10);
  auto flushed_at = std::chrono::steady_clock::now() - kBetweenFlushes;
  bool flushes = false;
  std::map<uint32_t, uint64_t> left;  // Deleted bytes after the last round, by the family's id.
  std::unique_lock lock(mutex_);
  while (!ends_.wait_for(lock, kBetweenRounds, [this] { return ended_.load(); })) {
    const std::map<FamilyPtr, uint64_t> families = deleted_;
    flushes = std::exchange(dropped_, false) || flushes;
    lock.unlock();
    std::map<uint32_t, uint64_t> before = std::exchange(left, {});
    for (const auto& [family, deleted] : families) {
      const uint64_t lately = deleted - before[family->GetID()];
      const uint64_t done = deleted == 0 || ended_ ? 0 : Compact(family, deleted, lately);
      left[family->GetID()] = deleted - done;
      OnDeleted(family, -done);
      flushes = flushes || done > 0;
    }
    if (flushes && std::chrono::steady_clock::now() - flushed_at >= kBetweenFlushes) {
      ::rocksdb::FlushOptions options;
      options.wait = false;
      // A failure shows in the next write.
      for (const auto& [family, deleted] : families) {
        if (!ended_) db_.Flush(options, family.get()).PermitUncheckedError();
      }
      flushes = false;
      flushed_at = std::chrono::steady_clock::now();
    }
    lock.lock();
  }
}

}  // namespace clusterkit::rocks
