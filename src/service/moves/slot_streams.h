// The pieces and changes of the slots that leave this shard, on their way to the targets.

#ifndef CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_STREAMS_H_
#define CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_STREAMS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "service/copy/shard_copy.h"
#include "service/moves/move_records.h"
#include "service/moves/move_targets.h"
#include "service/moves/move_window.h"

namespace clusterkit {

struct SlotStream {
  ShardId to;
  uint64_t number = 0;
  // It was handed off, and there is nothing in it. No value: the state machine has failed to say.
  std::optional<bool> empty = false;
  enum class Step : uint8_t {
    kAsks,     // What does the target have?
    kCopies,   // The slot as it was at `at`.
    kFollows,  // That was sent. The changes since come after it.
  } step = Step::kAsks;
  Position at;  // The target gets everything up to here. Zero: nothing yet.
  std::optional<SlotPieces> pieces;
  uint64_t sent = 0;  // Pieces.
  uint64_t bytes = 0;
  bool measured = false;  // All pieces are in `bytes`.
  uint64_t changed = 0;   // So often since the copy began.
  // The messages after which the target has a part of the slot, and all of it.
  uint64_t begun_with = 0, whole_with = 0;
  std::deque<Record> changes;
  size_t change_bytes = 0;
  size_t largest_effect = 0;  // What one of the changes may write at the target, in bytes.
  Instant again = Instant::InfinitePast();  // When the next offer is due.
  bool complete = false;                    // The target was told so.

  // Forgets all that was sent.
  void Restart();
  bool IsWholeAt(const MoveTargets::Peer& peer) const {
    return step == Step::kFollows && peer.confirmed() >= whole_with;
  }
  size_t Weight() const {
    return measured ? MoveWindow::Weight(bytes + change_bytes, changed) : MoveWindow::kHeavy;
  }
};

// A slot is copied as it was at one log entry, and then its changes follow: only those that no
// failover takes back, so that a successor can go on where its predecessor stopped.
//
// Thread-compatible. SlotDepartures adds and removes the slots.
class SlotStreams {
 public:
  // All arguments outlive this.
  SlotStreams(ShardCopy* copy, MoveRecords* records, MoveTargets* targets, MoveWindow* window)
      : copy_(copy),
        records_(records),
        targets_(targets),
        window_(window),
        noted_(copy->log().end().offset) {}

  std::map<SlotId, SlotStream>& slots() { return departures_; }
  const std::map<SlotId, SlotStream>& slots() const { return departures_; }
  // In bytes a second, for the pieces of slots that are still served. Zero: no limit.
  void LimitRate(uint64_t rate) { rate_ = rate; }
  // Takes the new changes of the slots from the log, as far as there is room for them.
  void Gather(Instant now);
  void Send(const ShardAssignment& assigned, Instant now);
  // Goes on from the last entry of the slot that the target has. False: the log lacks that entry.
  bool Resume(SlotId slot, SlotStream& departure, const Position& at);
  void RestartAllFor(const ShardId& shard);

  // Of changes that are still to be sent.
  size_t bytes_waiting() const;
  void CheckInvariants() const;

 private:
  using Peer = MoveTargets::Peer;

  void NoteChanges();
  void BoundChanges(Instant now);
  void PayDebt(Instant now);
  bool MaySendPiece(SlotId slot, const Peer& peer) const;
  void SendChanges(SlotId slot, SlotStream& departure, Peer& peer);
  void SendPieces(SlotId slot, SlotStream& departure, Peer& peer, Instant now);
  void Stay(SlotId slot);

  ShardCopy* copy_;
  MoveRecords* records_;
  MoveTargets* targets_;
  MoveWindow* window_;
  std::map<SlotId, SlotStream> departures_;
  uint64_t noted_;  // The last entry that was looked at for changes.
  uint64_t rate_ = 0;
  double debt_ = 0;  // Bytes that were sent ahead of the rate.
  Instant paid_at_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_STREAMS_H_
