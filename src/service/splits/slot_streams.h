// The pieces and changes of the slots that leave this shard, on their way to the targets.

#ifndef CLUSTERKIT_SERVICE_SPLITS_SLOT_STREAMS_H_
#define CLUSTERKIT_SERVICE_SPLITS_SLOT_STREAMS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "service/replication/assignment.h"
#include "service/splits/move_effects.h"
#include "service/splits/move_records.h"
#include "service/splits/move_window.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

// The links to the leaders of the shards that slots go to.
//
// Thread-compatible.
class MoveTargets {
 public:
  // An offer, a question or a dial that had no effect is repeated.
  static constexpr absl::Duration kRepeat = absl::Milliseconds(200);

  struct Peer {
    LinkId link;
    NodeId node;
    Endpoint address;
    enum class State : uint8_t { kDialling, kUp, kDown } state = State::kDialling;
    Instant since = {};
    uint64_t looked_up = 0;  // The version of the assignment in which this was the leader.
    PartsMessage next = {};  // That is about to be sent.
    size_t next_bytes = 0;
    uint64_t sent = 0;                  // Messages with parts.
    std::deque<size_t> under_way = {};  // The sizes of those that are not confirmed.
    size_t bytes_under_way = 0;
    bool asked = false;  // Since its last word.
    Instant heard = {};  // Or when nothing was to be said.

    uint64_t confirmed() const { return sent - under_way.size(); }
    bool HasRoom() const;
  };

  // `effects` outlives this. `on_lost` hears that what was on its way to a shard may not have
  // arrived. `patience`: for a target that answers nothing.
  MoveTargets(MoveEffects* effects, std::function<LinkId()> new_link,
              std::function<void(const ShardId&)> on_lost, absl::Duration patience)
      : effects_(effects),
        new_link_(std::move(new_link)),
        on_lost_(std::move(on_lost)),
        patience_(patience) {}

  // The leader of the other shard, and the link to it. Null: it is not known, or not up yet.
  Peer* Reach(const ShardAssignment& assigned, const ShardId& shard, Instant now);
  // Null: no link to that shard was dialled.
  const Peer* Of(const ShardId& shard) const;
  // Null: the link is not up.
  Peer* Find(LinkId link, ShardId* shard = nullptr);
  std::vector<LinkId> links() const;
  absl::Duration patience() const { return patience_; }

  void Add(Peer& peer, PartsMessage::Part part);
  void FlushAll();
  void OnLinkUp(LinkId link);
  void OnLinkDown(LinkId link);
  // Returns false if the link is none of these.
  bool OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now);
  void GiveUpSilent(Instant now);

 private:
  void Lose(const ShardId& shard, Peer& peer, Instant since);
  void Flush(Peer& peer);

  MoveEffects* effects_;
  std::function<LinkId()> new_link_;
  std::function<void(const ShardId&)> on_lost_;
  const absl::Duration patience_;
  std::map<ShardId, Peer> peers_;
};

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

#endif  // CLUSTERKIT_SERVICE_SPLITS_SLOT_STREAMS_H_
