// How a copy installs a snapshot of its leader, and how it drops its data.

#include <utility>

#include "base/check.h"
#include "service/copy/shard_copy.h"

namespace clusterkit {

void ShardCopy::RestartAt(TermHistory history) {
  history_ = std::move(history);
  applied_ = changed_ = history_.end();
  committed_ = Position();
  restarted_ = false;
  failed_ = {};
  ForgetSync();
  log_.Restart(applied_);
  changes_.Restart(applied_.offset);
  if (log_store_ != nullptr) log_store_->TrimEntries(UINT64_MAX);
}

void ShardCopy::SetMissing(const SlotSet& slots) {
  missing_ = slots;
  replaced_ = NextSlotOf(missing_, 0);
  in_transfer_ = replaces_ = false;
  deferred_.clear();
  deferred_bytes_ = 0;
}

void ShardCopy::BeginReplacement(uint64_t number, TermHistory history, SlotLedger ledger,
                                 const SlotSet& slots, const Loading& loading) {
  number_ = number;
  loading_ = loading;
  distrusted_ = false;
  StopComparing();
  ledger_ = std::move(ledger);
  RestartAt(std::move(history));
  SetMissing(slots);
  whole_ = replaced_ == kSlotCount;
}

void ShardCopy::ReplaceNext(const SlotPiece& piece) {
  CLUSTERKIT_CHECK(replaced_ < kSlotCount);
  if (!health_.ok()) return;
  const Call::Kind kind = std::exchange(replaces_, true) ? Call::Kind::kAdd : Call::Kind::kReplace;
  Carry(SlotId{static_cast<uint16_t>(replaced_)}, {kind, piece.data, piece.header()}, replaced_);
}

void ShardCopy::EndSlot() {
  CLUSTERKIT_CHECK(replaced_ < kSlotCount);
  if (!health_.ok()) return;
  const SlotId slot{static_cast<uint16_t>(replaced_)};
  if (!deferred_.empty()) {
    const auto& [kind, record] = deferred_.front();
    Carry(slot, {kind, record.data, record.header}, replaced_);
    deferred_bytes_ -= record.Bytes();
    deferred_.pop_front();
    return;
  }
  const uint32_t next = NextSlotOf(missing_, replaced_ + 1);
  // A slot of which no piece came is empty at the leader.
  if (!replaces_ && !Carry(slot, {Call::Kind::kReplace}, next)) return;
  in_transfer_ = replaces_ = false;
  missing_.Remove(slot);
  replaced_ = next;
  if (replaced_ < kSlotCount) return;
  whole_ = !std::exchange(clearing_, false);
  ForgetSync();  // The slots came without a new position.
}

void ShardCopy::Clear(const ShardId& shard, uint64_t number, const Turn& turn) {
  shard_ = Short(shard);
  followed_ = Epoch{};
  // One slot is restored even so, which gives the state machine its first bookmark.
  const bool is_new = !on_disk_ && applied_ == Position() && machine_->IsEmpty();
  BeginReplacement(number, TermHistory(), SlotLedger(), SlotsFrom(is_new ? kSlotCount - 1 : 0));
  clearing_ = true;
  // Whether the data is on disk shows when the state machine has got a bookmark.
  on_disk_ = true;
  EndSlot();
  on_disk_ = !machine_->Bookmark().empty();
  log_store_ = on_disk_ ? machine_->log_store() : nullptr;
  if (on_disk_ && !journal_.keeps()) journal_.Open(machine_->request_store(), {}, requests_);
  GoOnClearing(turn);
}

void ShardCopy::GoOnClearing(const Turn& turn) {
  while (clearing_ && health_.ok() && !turn.Over()) EndSlot();
}

}  // namespace clusterkit
