#include "service/storage/copy_disk.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "service/storage/bookmark.h"

namespace clusterkit {

// Enough to tell shards apart.
uint64_t LabelOf(const ShardId& shard) {
  uint64_t first = 0;
  std::memcpy(&first, shard.bytes.data(), sizeof(first));
  return first;
}

void CopyDisk::CheckInvariants() const {
  // Only its state machine makes an entry last, so a copy on disk applies each at once.
  CLUSTERKIT_CHECK(!on_disk_ || log_.applied() == log_.end());
  CLUSTERKIT_CHECK(synced_ <= log_.applied().offset);
  CLUSTERKIT_CHECK(!syncing_ || !synced_soon_ ||
                   (synced_ <= *synced_soon_ && *synced_soon_ <= log_.applied().offset));
  CLUSTERKIT_CHECK(syncing_ || syncing_bytes_ == 0);
}

void CopyDisk::Attach(bool on_disk) {
  on_disk_ = on_disk;
  log_store_ = on_disk ? machine_.calls()->log_store() : nullptr;
}

std::string_view CopyDisk::Bookmark(uint32_t complete, uint64_t ahead, bool marked) {
  if (!on_disk_) return "";
  const ChangedSlots& changes = log_.changes();
  // A follower may hear that a doubted change is committed, and its slot is then no longer recent.
  std::string with_doubted;
  if (machine_.failed().executed()) {
    SlotSet slots = changes.After(changes.recent_from()).value_or(SlotsFrom(0));
    slots.Add(machine_.failed().doubted());
    with_doubted = EncodeSlots(slots);
  }
  const std::string_view recent = with_doubted.empty() ? changes.recent() : with_doubted;
  bookmark_ = EncodeBookmark(
      {label_.shard, label_.number, complete, log_.committed(), changes.recent_from(), recent,
       label_.ledger.EncodeArriving(), label_.ledger.EncodeMoved(),
       machine_.journal().Bookmark(machine_.requests(), ahead), label_.loading,
       marked || machine_.failed().doubts()},
      log_.history(), std::move(bookmark_));
  return bookmark_;
}

void CopyDisk::Store(const RecordView& entry, Epoch previous) {
  if (log_store_ == nullptr) return;
  std::string text = EncodeLogEntry(previous, entry, entry_.Take());
  log_store_->AppendEntry(entry.at.offset, text);
  entry_.GiveBack(std::move(text));
  Count(entry.data.size());
}

void CopyDisk::CountCall(size_t bytes) {
  if (!on_disk_) return;
  const uint64_t before = std::exchange(changed_bytes_, machine_.calls()->ChangedBytes());
  last_change_bytes_ = changed_bytes_ - std::min(changed_bytes_, before);
  largest_change_ = std::max(largest_change_, last_change_bytes_);
  Count(std::max(bytes + 32, last_change_bytes_));
}

void CopyDisk::Count(size_t bytes) {
  unsynced_ += bytes;
  room_->OnChange(bytes);
}

// A position names its entry, so entries that were overwritten or not applied are just skipped.
std::vector<Record> CopyDisk::LoadEntries(Position& before) const {
  std::vector<std::string> entries;
  if (log_store_ != nullptr) entries = log_store_->LoadEntries();
  std::vector<Record> latest_first;
  before = log_.applied();
  for (auto text = entries.rbegin(); text != entries.rend(); ++text) {
    absl::StatusOr<LogEntry> entry = DecodeLogEntry(*text);
    if (!entry.ok() || entry->record.at != before) continue;
    before = {entry->previous_term, before.offset - 1};
    latest_first.push_back(std::move(entry->record));
  }
  return latest_first;
}

void CopyDisk::DropEntries() {
  ForgetSync();
  if (log_store_ != nullptr) log_store_->TrimEntries(UINT64_MAX);
}

void CopyDisk::OnTruncated(uint64_t offset) {
  synced_ = std::min(synced_, offset);
  if (synced_soon_) synced_soon_ = std::min(*synced_soon_, offset);
}

StateMachine::Wait CopyDisk::BeginSync() {
  if (!MustSync()) return nullptr;
  syncing_ = true;
  saved_doubt_ = machine_.failed().doubts();
  synced_soon_ = log_.applied().offset;
  syncing_bytes_ = std::exchange(unsynced_, 0);
  largest_change_before_ = std::exchange(largest_change_, 0);
  // Each in-sync replica has the committed entries on its own disk.
  if (log_store_ != nullptr) {
    log_store_->TrimEntries(std::max(log_.committed().offset, log_.before().offset));
  }
  machine_.journal().BeginSync();
  StateMachine::Wait wait = machine_.calls().Sync(Bookmark(snapshot_.replaced(), 0, false));
  if (!wait) EndSync(absl::OkStatus());
  return wait;
}

void CopyDisk::EndSync(const absl::Status& status) {
  syncing_ = false;
  room_->OnSettled(std::exchange(syncing_bytes_, 0));
  machine_.LatchError(status);
  if (!machine_.health().ok()) return;
  machine_.journal().EndSync();
  if (synced_soon_) synced_ = *synced_soon_;
}

}  // namespace clusterkit
