#include "service/storage/snapshot_install.h"

#include <string>

#include "base/check.h"

namespace clusterkit {

void SnapshotInstall::CheckInvariants() const {
  CLUSTERKIT_CHECK(!active() || missing_.Contains(slot()));
  CLUSTERKIT_CHECK(in_transfer_ || deferred_.empty());
  CLUSTERKIT_CHECK(deferred_.empty() == (deferred_bytes_ == 0));
}

void SnapshotInstall::Begin(const SlotSet& slots) {
  missing_ = slots;
  replaced_ = NextSlotOf(missing_, 0);
  in_transfer_ = has_piece_ = false;
  deferred_.clear();
  deferred_bytes_ = 0;
}

void SnapshotInstall::Defer(const RecordView& entry, const MachineCall& call) {
  if (!in_transfer_ || entry.slot.value != replaced_) return;
  deferred_.push_back(
      {call.kind, {entry.at, entry.kind, entry.slot, std::string(call.data), call.header}});
  deferred_bytes_ += deferred_.back().entry.Bytes();
}

std::optional<SnapshotInstall::Deferred> SnapshotInstall::TakeDeferred() {
  if (deferred_.empty()) return std::nullopt;
  Deferred first = std::move(deferred_.front());
  deferred_.pop_front();
  deferred_bytes_ -= first.entry.Bytes();
  return first;
}

bool SnapshotInstall::EndSlot() {
  in_transfer_ = has_piece_ = false;
  missing_.Remove(slot());
  replaced_ = Following();
  return !active() && !std::exchange(clearing_, false);
}

}  // namespace clusterkit
