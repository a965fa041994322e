// How far a copy has come with a snapshot of its leader, or with dropping its data.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SNAPSHOT_INSTALL_H_
#define CLUSTERKIT_SERVICE_STORAGE_SNAPSHOT_INSTALL_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "service/storage/changed_slots.h"
#include "service/storage/copy_machine.h"

namespace clusterkit {

// The slots are replaced in ascending order. Meanwhile log entries change the slots that are not
// missing. A slot that has not begun to arrive will come with its changes in it.
//
// Thread-compatible. ShardCopy makes the calls to the state machine.
class SnapshotInstall {
 public:
  // The slots that are still to come, and the first of them. kSlotCount: there is none.
  const SlotSet& missing() const { return missing_; }
  uint32_t replaced() const { return replaced_; }
  bool active() const { return replaced_ < kSlotCount; }
  // No leader sends the slots: they become empty. Until then the copy can neither lead nor follow.
  bool clearing() const { return clearing_; }
  // The first bytes of the next slot have arrived. Its entries are deferred from now on.
  // REQUIRES: active().
  void BeginSlot() { in_transfer_ = true; }
  size_t deferred_bytes() const { return deferred_bytes_; }

  void CheckInvariants() const;

 private:
  friend class ShardCopy;

  struct Deferred {
    MachineCall::Kind kind;
    Record entry;  // With the data and the header of the call.
  };

  void Begin(const SlotSet& slots);
  void BeginClearing() { clearing_ = true; }
  SlotId slot() const { return SlotId{static_cast<uint16_t>(replaced_)}; }
  // Keeps the call of an entry for a missing slot, if the slot will come without that entry.
  void Defer(const RecordView& entry, const MachineCall& call);
  std::optional<Deferred> TakeDeferred();
  // Returns whether the piece is the first of its slot.
  bool OnPiece() { return !std::exchange(has_piece_, true); }
  bool has_piece() const { return has_piece_; }
  uint32_t Following() const { return NextSlotOf(missing_, replaced_ + 1); }
  // Returns whether that was the last slot of a snapshot.
  bool EndSlot();

  SlotSet missing_;
  uint32_t replaced_ = kSlotCount;
  bool clearing_ = false;
  bool in_transfer_ = false, has_piece_ = false;  // Of the next slot.
  std::deque<Deferred> deferred_;
  size_t deferred_bytes_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SNAPSHOT_INSTALL_H_
