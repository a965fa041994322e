// A copy whose state machine is on disk: what it finds at its start, and its syncs.

#include <algorithm>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "service/copy/bookmark.h"
#include "service/copy/shard_copy.h"

namespace clusterkit {

ShardCopy::ShardCopy(StateMachine* machine, uint64_t number, size_t max_log_bytes,
                     size_t max_request_bytes)
    : machine_(machine),
      max_log_bytes_(max_log_bytes),
      number_(number),
      requests_(max_request_bytes) {
  const std::string bookmark = machine_->Bookmark();
  if (bookmark.empty()) return;
  on_disk_ = true;
  log_store_ = machine_->log_store();
  bookmark_status_ = Load(bookmark);
  if (bookmark_status_.ok()) return;
  SetMissing(SlotsFrom(0));
  journal_.Open(machine_->request_store(), {}, requests_);
}

// Nothing counts as synced: what outlived the last process may not outlive a power cut.
absl::Status ShardCopy::Load(std::string_view text) {
  CLUSTERKIT_ASSIGN_OR_RETURN(DecodedBookmark bookmark, DecodeBookmark(text));
  const BookmarkFields& fields = bookmark.fields;
  const std::optional<SlotSet> recent = DecodeSlots(fields.recent);
  if (!recent || !ledger_.Decode(fields.arriving)) {
    return absl::DataLossError("the bookmark is malformed");
  }
  shard_ = fields.shard;
  history_ = std::move(bookmark.history);
  applied_ = changed_ = history_.end();
  committed_ = fields.committed;
  followed_ = applied_.term;
  changes_.Restart(fields.recent_from);
  recent->ForEach([this](SlotId slot) { changes_.Note(slot, applied_.offset); });
  SetMissing(SlotsFrom(fields.complete));
  // A copy that never followed anybody has position zero, and is empty or about to be.
  clearing_ = applied_ == Position() && replaced_ < kSlotCount;
  whole_ = restarted_ = applied_ != Position() && replaced_ == kSlotCount;
  if (whole_) number_ = fields.copy;
  loading_ = fields.loading;
  if (fields.doubts) recent->ForEach([this](SlotId slot) { failed_.Doubt(slot, applied_.offset); });
  journal_.Open(machine_->request_store(), fields.requests, requests_);
  LoadLog();
  return absl::OkStatus();
}

// A position names its record, so entries that were overwritten or not applied are just skipped.
void ShardCopy::LoadLog() {
  std::vector<std::string> entries;
  if (log_store_ != nullptr) entries = log_store_->LoadEntries();
  std::vector<Record> latest_first;
  Position wanted = applied_;
  for (auto text = entries.rbegin(); text != entries.rend(); ++text) {
    absl::StatusOr<LogEntry> entry = DecodeLogEntry(*text);
    if (!entry.ok() || entry->record.at != wanted) continue;
    wanted = {entry->previous_term, wanted.offset - 1};
    latest_first.push_back(std::move(entry->record));
  }
  log_.Restart(wanted);
  for (auto record = latest_first.rbegin(); record != latest_first.rend(); ++record) {
    log_.Append(record->view());
    if (record->header.failed) failed_.OnMarked(record->at.offset);
  }
}

std::string ShardCopy::Bookmark(uint32_t complete, uint64_t ahead, bool marked) const {
  if (!on_disk_) return {};
  return EncodeBookmark({shard_, number_, complete, committed_, changes_.recent_from(),
                         changes_.recent(), ledger_.EncodeArriving(), ledger_.EncodeMoved(),
                         journal_.Bookmark(requests_, ahead), loading_, marked || failed_.doubts()},
                        history_);
}

StateMachine::Wait ShardCopy::BeginSync() {
  if (!MustSync()) return nullptr;
  syncing_ = true;
  synced_soon_ = applied_.offset;
  syncing_bytes_ = std::exchange(unsynced_, 0);
  // Each in-sync replica has the committed records on its own disk.
  if (log_store_ != nullptr) {
    log_store_->TrimEntries(std::max(committed_.offset, log_.before().offset));
  }
  journal_.BeginSync();
  StateMachine::Wait wait = machine_.Sync(Bookmark(replaced_));
  if (!wait) EndSync(absl::OkStatus());
  return wait;
}

void ShardCopy::EndSync(const absl::Status& status) {
  syncing_ = false;
  syncing_bytes_ = 0;
  Remember(status);
  if (health_.ok()) journal_.EndSync();
  if (health_.ok() && synced_soon_) synced_ = *synced_soon_;
}

}  // namespace clusterkit
