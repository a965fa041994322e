// Slots that go to other shards, as the leader of this one sees it.

#ifndef CLUSTERKIT_SERVICE_SPLITS_SLOT_DEPARTURES_H_
#define CLUSTERKIT_SERVICE_SPLITS_SLOT_DEPARTURES_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/replication/assignment.h"
#include "service/replication/message.h"
#include "service/splits/move_effects.h"
#include "service/splits/move_records.h"
#include "service/splits/move_window.h"
#include "service/splits/slot_streams.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// Chooses the slots that SlotStreams copies, offers them, and hands each off when its target has
// nearly everything.
//
// Thread-compatible.
class SlotDepartures {
 public:
  // See SlotMoves.
  SlotDepartures(ShardCopy* copy, MoveRecords* records, MoveEffects* effects,
                 std::function<LinkId()> new_link, absl::Duration copy_timeout)
      : copy_(copy),
        records_(records),
        effects_(effects),
        targets_(
            effects, std::move(new_link),
            [this](const ShardId& shard) {
              streams_.RestartAllFor(shard);
              lost_link_ = true;
            },
            absl::Seconds(2) + 3 * copy_timeout) {}
  SlotDepartures(const SlotDepartures&) = delete;
  SlotDepartures& operator=(const SlotDepartures&) = delete;

  MoveTargets& targets() { return targets_; }
  SlotStreams& streams() { return streams_; }
  const SlotStreams& streams() const { return streams_; }

  // From now on a slot is handed off only when `released` says so.
  void AwaitRelease(std::function<bool(SlotId)> released) { released_ = std::move(released); }
  void Advance(const ShardAssignment& assigned, bool leased, Instant now);

  void OnHas(LinkId link, const HasMessage& has);
  void OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now) {
    answered_ = targets_.OnConfirm(link, confirm, now) || answered_;
  }
  void OnTaken(LinkId link, const TakenMessage& taken);

  // Whether slots that were handed off wait for a living target that has said nothing since the
  // last call.
  bool TakeStall(const ShardAssignment& assigned, Instant now);
  void CheckInvariants() const { streams_.CheckInvariants(); }

 private:
  using Peer = MoveTargets::Peer;

  void Choose(const ShardAssignment& assigned, Instant now);
  void PutOffExcess();
  // Whether the state machine has nothing in the slot. No value: the copy has failed.
  std::optional<bool> IsEmpty(SlotId slot);
  void Offer(SlotId slot, SlotStream& departure, const ShardAssignment& assigned, Instant now);
  void HandOff(const ShardAssignment& assigned, Instant now);
  // What keeps the slots for one shard from being handed off.
  struct Batch {
    bool asks = false, copies = false;  // Some slot does, and the others wait for it.
    size_t weight = 0;                  // Of those that were handed off.
  };
  std::map<ShardId, Batch> Batches(Instant now) const;
  void ServeAgain();
  // Serves a slot again that was handed off, and plans its move anew.
  void BeginAnew(SlotId slot);
  void Drop(SlotId slot, uint64_t number);
  void DropTaken(const ShardAssignment& assigned);
  void DropAbandoned(const ShardAssignment& assigned);
  void CallOff(const ShardAssignment& assigned);

  ShardCopy* copy_;
  MoveRecords* records_;
  MoveEffects* effects_;
  MoveWindow window_;
  std::function<bool(SlotId)> released_ = [](SlotId) { return true; };
  MoveTargets targets_;
  SlotStreams streams_{copy_, records_, &targets_, &window_};
  // When slots were chosen last, how many were copied then, and how many were to leave.
  Instant chose_at_ = Instant::InfinitePast();
  std::pair<size_t, size_t> chose_;
  std::optional<Instant> target_failed_since_;  // Without a break, by TakeStall().
  bool answered_ = false;
  bool lost_link_ = false;  // Since slots were chosen last.
  std::map<SlotId, uint64_t>
      taken_;  // By the word of their targets, in the moves of these numbers.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SPLITS_SLOT_DEPARTURES_H_
