#include "adapters/rocksdb/writer.h"

#include <rocksdb/perf_level.h>
#include <rocksdb/write_batch.h>

#include <chrono>
#include <utility>

#include "adapters/os/random_seed.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/folder.h"
#include "adapters/rocksdb/merged_changes.h"
#include "base/guarded.h"
#include "base/status_macros.h"

namespace clusterkit::rocks {
namespace {

// So many blocks are worth an insert. The rest of the ring takes the syncs during that insert. A
// single sync of this size gains nothing from the intent log, and goes to RocksDB alone.
constexpr uint64_t kBlocksPerInsert = IntentLog::kBlocks / 4;
// Deletes free their space only in RocksDB, so a quiet node must not keep them back.
constexpr std::chrono::seconds kLongestDelay(1);

}  // namespace

void Writer::OnCreated(const Reclaimer::FamilyPtr& family) {
  const std::lock_guard inserting(inserting_);
  families_[family->GetID()] = family;
}

void Writer::OnDropped(const Reclaimer::FamilyPtr& family) {
  const std::lock_guard inserting(inserting_);
  families_.erase(family->GetID());
}

absl::StatusOr<bool> Writer::Recover() {
  IntentLog::Recovered recovered;
  CLUSTERKIT_RETURN_IF_ERROR(
      folder_.Judge(IntentLog::Recover(folder_.db(), folder_.base_env(), recovered)));
  const std::lock_guard inserting(inserting_);
  if (recovered.in_use)
    CLUSTERKIT_RETURN_IF_ERROR(
        Insert({recovered.changes}, Marking::kDelete, {}, /*recovers=*/true));
  return recovered.torn;
}

absl::Status Writer::UseIntentLog() {
  CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t id, os::RandomSeed());
  const std::lock_guard writing(writing_), inserting(inserting_);
  IntentLog& log = log_.emplace();
  CLUSTERKIT_RETURN_IF_ERROR(folder_.Judge(log.Open(folder_.base_env(), folder_.path(), id | 1)));
  CLUSTERKIT_RETURN_IF_ERROR(thread_.Start("ck-insert", [this] { InsertInBackground(); }));
  return Insert({}, Marking::kPut, log.end());
}

absl::Status Writer::Close() {
  StopThread();
  const std::lock_guard writing(writing_), inserting(inserting_);
  CLUSTERKIT_RETURN_IF_ERROR(InsertBacklog());
  if (log_) CLUSTERKIT_RETURN_IF_ERROR(Insert({}, Marking::kDelete));
  folder_.base_env().DeleteFile(folder_.path() + IntentLog::kName).PermitUncheckedError();
  return absl::OkStatus();
}

void Writer::StopThread() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  wake_.notify_one();
  thread_.Join();
}

absl::Status Writer::Remember(const absl::Status& status) {
  if (!status.ok()) folder_.reclaimer().Stop();
  const std::lock_guard lock(mutex_);
  failure_.Update(status);
  return failure_;
}

// --- Syncs ---------------------------------------------------------------------------------------

Writer::Queued Writer::Queue(std::shared_ptr<Writer> writer, std::string changes) {
  Writer& self = *writer;
  auto write = std::make_shared<Write>(Write{std::move(writer), std::move(changes), std::nullopt});
  const std::lock_guard lock(self.mutex_);
  self.queued_.push_back(write);
  return {++self.last_number_, [write = std::move(write)] {
            const std::lock_guard writing(write->writer->writing_);
            if (!write->result) write->writer->WriteQueued();
            return *write->result;
          }};
}

void Writer::WriteQueued() {
  std::unique_lock lock(mutex_);
  size_t bytes = 0;
  for (const std::weak_ptr<Write>& wanted : queued_) {
    if (std::shared_ptr<Write> write = wanted.lock()) {
      bytes += write->changes.size();
      writes_.push_back(std::move(write));
    }
  }
  queued_.clear();
  const uint64_t number = last_number_;
  absl::Status status = failure_;
  lock.unlock();
  if (status.ok()) {
    status = Remember(Guarded([&] {
      if (log_ && IntentLog::BlocksFor(bytes) < kBlocksPerInsert) return WriteFrame(*log_, number);
      return WriteThrough(number);
    }));
  }
  for (const std::shared_ptr<Write>& write : writes_) write->result = status;
  writes_.clear();
}

absl::Status Writer::WriteFrame(IntentLog& log, uint64_t number) {
  frame_.clear();
  for (const std::shared_ptr<Write>& write : writes_) frame_ += write->changes;
  const uint64_t end = log.end().position + IntentLog::BlocksFor(frame_.size());
  const auto fits = [&] { return end <= inserted_position_ + IntentLog::kBlocks; };
  if (!fits()) {
    const std::lock_guard inserting(inserting_);  // The insert that is under way may make room.
    if (!fits()) CLUSTERKIT_RETURN_IF_ERROR(InsertBacklog());
  }
  CLUSTERKIT_RETURN_IF_ERROR(folder_.Judge(log.Append(frame_)));
  const std::lock_guard lock(mutex_);
  const bool first = backlog_.changes.empty();
  backlog_.changes += frame_;
  backlog_.number = number;
  backlog_.end = log.end();
  if (first || IsDue()) wake_.notify_one();
  return absl::OkStatus();
}

absl::Status Writer::WriteThrough(uint64_t number) {
  const std::lock_guard inserting(inserting_);
  CLUSTERKIT_RETURN_IF_ERROR(InsertBacklog());
  std::vector<std::string_view> changes;
  changes.reserve(writes_.size());
  for (const std::shared_ptr<Write>& write : writes_) changes.push_back(write->changes);
  if (log_) log_->LeaveGap();
  CLUSTERKIT_RETURN_IF_ERROR(log_ ? Insert(changes, Marking::kPut, log_->end())
                                  : Insert(changes, Marking::kNone));
  inserted_number_ = number;
  return absl::OkStatus();
}

// --- Inserts -------------------------------------------------------------------------------------

bool Writer::IsDue() const {
  return backlog_.end.position >= inserted_position_ + kBlocksPerInsert;
}

void Writer::InsertInBackground() {
  do {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return ending_ || !backlog_.changes.empty(); });
    wake_.wait_for(lock, kLongestDelay, [this] { return ending_ || IsDue(); });
    if (ending_) return;
  } while (Drain().ok());
}

absl::Status Writer::Drain() {
  const std::lock_guard inserting(inserting_);
  return InsertBacklog();
}

// RocksDB aborts if it is to append to a log whose last write has failed.
absl::Status Writer::InsertBacklog() {
  {
    const std::lock_guard lock(mutex_);
    if (!failure_.ok() || backlog_.changes.empty()) return failure_;
    taken_.changes.clear();
    std::swap(taken_, backlog_);
  }
  CLUSTERKIT_RETURN_IF_ERROR(
      Remember(Guarded([this] { return Insert({taken_.changes}, Marking::kPut, taken_.end); })));
  inserted_number_ = taken_.number;
  return absl::OkStatus();
}

absl::Status Writer::Insert(const std::vector<std::string_view>& changes, Marking marking,
                            const IntentLog::Mark& mark, bool recovers) {
  MergedChanges::ByFamily merged;
  size_t bytes = 0;
  ::rocksdb::Status status;
  for (const std::string_view syncs : changes) {
    bytes += syncs.size();
    if (status.ok()) status = MergedChanges::Read(syncs, merged);
  }
  ::rocksdb::WriteBatch batch(/*reserved_bytes=*/bytes + IntentLog::kBlockBytes);
  for (auto& [id, own] : merged) {
    const auto family = families_.find(id);
    if (family == families_.end() || !status.ok()) continue;
    status = own.Fill({folder_.db(), family->second, folder_.reclaimer(), batch});
    if (status.ok())
      status = batch.Put(family->second.get(), Database::kBookmarkKey, own.bookmark());
  }
  if (status.ok() && marking != Marking::kNone)
    status =
        IntentLog::PutMark(marking == Marking::kPut ? std::optional(mark) : std::nullopt, batch);
  ::rocksdb::WriteOptions options;
  options.sync = sync_ || recovers;
  // A family may be dropped in RocksDB before OnDropped() gets its turn.
  options.ignore_missing_column_families = true;
  // By default each comparison of two keys is counted, for a report that nobody reads here.
  const ::rocksdb::PerfLevel counted = ::rocksdb::GetPerfLevel();
  ::rocksdb::SetPerfLevel(::rocksdb::PerfLevel::kDisable);
  if (status.ok()) status = folder_.db().Write(options, &batch);
  ::rocksdb::SetPerfLevel(counted);
  if (!status.ok()) return folder_.Judge(status);
  inserted_position_ = mark.position;
  if (WalEntries* const entries = recovers ? folder_.wal_entries() : nullptr) entries->Find(batch);
  return absl::OkStatus();
}

}  // namespace clusterkit::rocks
