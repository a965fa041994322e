// Slots that go to other shards, as the leader of this one sees it.

#ifndef CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_DEPARTURES_H_
#define CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_DEPARTURES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/copy/shard_copy.h"
#include "service/moves/move_effects.h"
#include "service/moves/move_records.h"
#include "service/moves/move_window.h"
#include "service/replication/assignment.h"
#include "service/replication/message.h"

namespace clusterkit {

// A slot is copied as it was at one record, and then its changes follow: only those that no
// failover takes back, so that a successor can go on where its predecessor stopped. When the target
// has nearly everything the slot is handed off.
//
// Thread-compatible.
class SlotDepartures {
 public:
  // See SlotMoves.
  SlotDepartures(ShardCopy* copy, MoveRecords* records, MoveEffects* effects,
                 std::function<LinkId()> new_link, int min_copies, absl::Duration copy_timeout)
      : copy_(copy),
        records_(records),
        effects_(effects),
        new_link_(std::move(new_link)),
        min_copies_(min_copies),
        patience_(absl::Seconds(2) + 3 * copy_timeout),
        noted_(copy->log().end().offset) {}

  // In bytes a second, for the pieces of slots that are still served. Zero: no limit.
  void LimitRate(uint64_t rate) { rate_ = rate; }
  void Advance(const ShardAssignment& assigned, bool leased, Instant now);
  void OnLinkUp(LinkId link);
  void OnLinkDown(LinkId link);
  void OnHas(LinkId link, const HasMessage& has);
  void OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now);
  void OnTaken(LinkId link, const TakenMessage& taken);
  // Asks all other shards whether they have the slots that were handed off to a shard without a
  // living node, and keeps those that nobody has. Returns the slots that it asks for.
  SlotSet TakeBack(const ShardAssignment& assigned);

  // Whether slots that were handed off wait for a living target that has said nothing since the
  // last call.
  bool TakeStandstill(const ShardAssignment& assigned, Instant now);

  std::vector<LinkId> links() const;
  // Of slots that have not been taken yet.
  uint64_t bytes_copied() const;
  // Of changes that are still to be sent.
  size_t bytes_waiting() const;

 private:
  // An offer that had no effect is repeated.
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
  };
  struct Departure {
    ShardId to;
    uint64_t number = 0;
    bool empty = false;  // It was handed off, and there is nothing in it.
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
    Instant again = Instant::InfinitePast();  // When the next offer is due.
    bool complete = false;                    // The target was told so.
  };
  // What an assignment says of a shard that slots are to go to.
  struct Target {
    bool lives = false;
    bool has_slots = false;  // So it has a log that can take more.
    int copies = 0;
  };
  // A slot that may be on no living shard.
  struct Recall {
    uint64_t number = 0;           // The greatest that somebody knows.
    uint64_t round = 0;            // Answers to earlier questions may be out of date.
    std::set<ShardId> asked = {};  // They do not have it.
    std::set<ShardId> living = {};
    Instant again = Instant::InfinitePast();
  };

  // The leader of the other shard, and the link to it. Null: it is not known, or not up yet.
  Peer* Reach(const ShardAssignment& assigned, const ShardId& shard, Instant now);
  void Lose(const ShardId& shard, Peer& peer, Instant since);
  Peer* Find(LinkId link, ShardId* shard = nullptr);
  void GiveUpSilent(Instant now);
  bool IsMarked(const ShardAssignment& assigned, SlotId slot, const NodeId& target, Instant now);
  const Target& Judge(const ShardAssignment& assigned, const ShardId& shard);

  // Changes of the slots that are copied.
  void NoteChanges();
  void BoundChanges(Instant now);
  void Choose(const ShardAssignment& assigned, Instant now);
  void PutOffExcess();
  void BeginShard(const ShardAssignment& assigned, Instant now);
  bool MayBegin(const ShardAssignment& assigned, const ShardId& to, Instant now);
  // Of the slots that are to go to shards without slots, one without data.
  std::optional<SlotId> NextEmpty(const ShardAssignment& assigned, Instant now);
  // Whether the state machine has nothing in the slot.
  bool IsEmpty(SlotId slot);
  // slot_departures_parts.cc
  void PayDebt(Instant now);
  bool MaySendPiece(SlotId slot, const Peer& peer) const;
  void SendChanges(SlotId slot, Departure& departure, Peer& peer);
  void SendPieces(SlotId slot, Departure& departure, Peer& peer);
  void Add(Peer& peer, PartsMessage::Part part);
  void Flush(Peer& peer);
  static bool HasRoom(const Peer& peer);
  void Offer(SlotId slot, Departure& departure, const ShardAssignment& assigned, Instant now);
  void HandOff(const ShardAssignment& assigned, Instant now);
  static bool HasWhole(const Peer& peer, const Departure& departure);
  static size_t WeightOf(const Departure& departure);
  // What keeps the slots for one shard from being marked or handed off.
  struct Batch {
    bool asks = false, copies = false;  // Some slot does, and the others wait for it.
    size_t weight = 0;                  // Of those that were handed off.
  };
  std::map<ShardId, Batch> Batches(Instant now) const;
  bool MayLeave(const ShardAssignment& assigned, SlotId slot) const;
  int LeastCopies(const ShardAssignment& assigned) const {
    return assigned.recorded_min_copies.value_or(min_copies_);
  }
  void ServeAgain();
  // Serves a slot again that was handed off, and plans its move anew.
  void BeginAnew(SlotId slot);
  void Drop(SlotId slot, uint64_t number);
  void DropTaken(const ShardAssignment& assigned);
  void CallOff(const ShardAssignment& assigned);
  void Stay(SlotId slot);
  // From the last record of the slot that the target has.
  bool Resume(SlotId slot, Departure& departure, const Position& at);
  static void Restart(Departure& departure);
  void Ask(const ShardAssignment& assigned, Instant now);
  void AskAnew(Recall& recall);
  void OnAnswer(const ShardId& shard, const HasMessage& has);
  // Or nothing is to be decided any more.
  bool IsDecided(SlotId slot, Recall& recall, const std::set<ShardId>& others,
                 const ShardAssignment& assigned, Instant now);

  ShardCopy* copy_;
  MoveRecords* records_;
  MoveEffects* effects_;
  std::function<LinkId()> new_link_;
  const int min_copies_;  // Without a record.
  const absl::Duration patience_;  // For a target that answers nothing.
  uint64_t noted_;                 // The last record that was looked at for changes.
  std::map<SlotId, Instant> marked_at_;
  uint64_t judged_ = 0;  // Version of the assignment, and what it says.
  std::map<ShardId, Target> targets_;
  // When slots were chosen last, how many were copied then, and how many were to leave.
  Instant chose_at_ = Instant::InfinitePast();
  std::pair<size_t, size_t> chose_;
  SlotId look_from_;  // See NextEmpty().
  Instant looked_at_ = Instant::InfinitePast();
  std::map<ShardId, Peer> peers_;
  std::map<SlotId, Departure> departures_;

  MoveWindow window_;
  uint64_t rate_ = 0;
  double debt_ = 0;  // Bytes that were sent ahead of the rate.
  Instant paid_at_ = Instant::InfinitePast();
  std::optional<Instant> target_failed_since_;  // Without a break, by TakeStandstill().
  bool answered_ = false;
  bool lost_link_ = false;  // Since slots were chosen last.
  std::map<SlotId, Recall> recalls_;
  uint64_t rounds_ = 0;  // Of all recalls.
  bool recorded_ = false;  // The cluster keeps a record.
  std::map<SlotId, uint64_t>
      taken_;  // By the word of their targets, in the moves of these numbers.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_MOVES_SLOT_DEPARTURES_H_
