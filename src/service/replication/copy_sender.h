// What a leader sends to the replicas of its shard.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_SENDER_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_SENDER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/replication/follower_progress.h"
#include "service/replication/message.h"
#include "service/replication/pings.h"
#include "service/storage/shard_copy.h"
#include "service/time_slice.h"

namespace clusterkit {

// A replica continues where it stopped if the leader's log still has the records that it missed.
// Otherwise the replica gets a snapshot of the slots that may differ, a few at a time, interleaved
// with new records. Each replica has a window of unconfirmed messages, so a slow one costs no
// memory. A replica that falls behind the start of the log loses its link, and has to ask again.
//
// Thread-compatible. The sender does no I/O: it queues messages until Take() or Drain().
class CopySender {
 public:
  struct Outgoing {
    Outgoing(LinkId to, std::optional<CopyMessage> what) : link(to), message(std::move(what)) {}
    // A SlotSet does not promise this, and a growing vector would copy all messages.
    Outgoing(Outgoing&&) noexcept = default;
    Outgoing& operator=(Outgoing&&) noexcept = default;

    LinkId link;
    std::optional<CopyMessage> message;  // Without a message, the link is to be closed.
  };

  static constexpr size_t kMostDeferredBytes = size_t{256} << 20;  // For all shards of a process.

  // `copy` outlives the sender, and leads in `term`. A link that confirms nothing for `timeout` is
  // closed. While a slot's snapshot arrives, the replica keeps that slot's new records in memory.
  // Once those records exceed `most_deferred_bytes`, writes to the slot wait.
  CopySender(ShardCopy* copy, Epoch term, absl::Duration timeout,
             size_t most_deferred_bytes = kMostDeferredBytes)
      : copy_(copy), term_(term), timeout_(timeout), most_deferred_bytes_(most_deferred_bytes) {}

  Epoch term() const { return term_; }
  // The leader was elected again, and has written the first record of its new term.
  void OnTerm(Epoch term) { term_ = term; }
  // Sets the commit index, up to which no failover takes a record back.
  void OnSafe(uint64_t offset) { safe_ = offset; }
  // Sets the in-sync replicas, in ascending order. Until the first call, all copies count as such.
  void OnInSync(const std::vector<CopyId>& members) { in_sync_ = members; }
  // Limits each snapshot to `rate` bytes a second. Zero means that there is no limit.
  void LimitSnapshots(uint64_t rate) { rate_ = static_cast<double>(rate); }

  // A replica of this shard asks to follow the leader. Its former link is closed.
  void OnFollow(LinkId link, const FollowMessage& follow, Instant now);
  void OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now);
  void OnLinkDown(LinkId link) { replicas_.erase(link); }
  // Queues the messages that are due. Call it after each change of the data, and after each event
  // above. Records fill each replica's window, and snapshots continue until `slice` is over.
  void Feed(const TimeSlice& slice = TimeSlice());
  // A snapshot could go on now.
  bool HasWork() const;
  // Each replica has synced the whole log, and has confirmed each message.
  bool IsIdle() const;
  // Writes to this slot have to wait until its snapshot has reached a replica.
  bool Holds(SlotId slot) const;
  // The shard's queue of requests has last moved then. If that is news, the replicas are told.
  void OnQueueMoved(Instant at);
  // Sends heartbeats and closes silent links. With `compares`, one replica also gets digests by
  // which it checks its data. `time` becomes RecordsMessage::time.
  void Tick(Instant now, uint64_t time = 0, bool compares = true);
  // Once: most copies have differed from the one here in this slot.
  std::optional<SlotId> TakeOutvoted() { return std::exchange(outvoted_, std::nullopt); }
  std::vector<Outgoing> Take() { return std::exchange(outgoing_, {}); }
  // Does what Take() does, without an allocation. `take` must not call the sender.
  template <typename Take>
  void Drain(Take take) {
    for (const Outgoing& out : outgoing_) take(out);
    outgoing_.clear();
    if (outgoing_.capacity() > kMostKeptOutgoing) outgoing_.shrink_to_fit();
  }

  std::vector<ConfirmedCopy> Confirmed() const;
  const NodeId* NodeAt(LinkId link) const;  // Null if no replica has that link.
  // Returns a time before which the replica cannot have made its last confirmation. The result is
  // InfiniteFuture while the replica has confirmed no message.
  // REQUIRES: NodeAt(link).
  Instant ConfirmedAfter(LinkId link) const { return replicas_.at(link).taken_sent_at; }
  // Returns the offset up to which each replica among `copies` may have received a snapshot in
  // place of records. None of those replicas need have executed the calls in such records.
  uint64_t SkippedByAll(const std::vector<CopyId>& copies) const;
  // How many of `copies` were low on space when they last spoke, if that was after `since`.
  int CountLowOnSpace(const std::vector<CopyId>& copies, Instant since) const;

  // Returns the number of a round in which each replica is sent a message that is not sent yet. All
  // calls before the next Feed() share those messages.
  uint64_t BeginRound() { return ++round_; }
  uint64_t round() const { return round_; }
  // Lets a round use a ping that the shards of a node share, in place of an empty message. `pings`
  // may be null, and must outlive the sender.
  void UsePings(Pings* pings) { pings_ = pings; }
  void OnPong(LinkId link, uint64_t round);
  // The last round that all of `copies` but the one of `self` have confirmed in this leader's term.
  uint64_t ConfirmedRound(const std::vector<CopyId>& copies, const NodeId& self) const;

  // A replica asks for proof that it has all writes acknowledged so far: see ReplicaReads. Without
  // a lease, that takes a round.
  void OnProbe(LinkId link, uint64_t number, bool leased);
  bool has_probes() const;
  // Answers the probes that are proven, given that this node still led when `round` began.
  void AnswerProbes(uint64_t round);

  struct Progress {
    LinkId link;
    NodeId node;
    uint64_t confirmed = 0;       // An offset, which is zero during a snapshot.
    uint32_t slots = kSlotCount;  // The slots below this number need no further snapshot.
    Instant heard = {};
  };
  std::vector<Progress> ProgressOfAll() const;
  // Returns when any replica last made progress, or else when the first replica asked to follow.
  // Neither a new link nor a snapshot that repeats a failed slot counts as progress.
  Instant advanced() const { return advanced_; }

 private:
  static constexpr size_t kMostKeptOutgoing = 4;

  using Replica = FollowerProgress;
  using State = FollowerProgress::State;

  // The slots in which the replica's data may differ from the data here.
  SlotSet SlotsToSend(const FollowMessage& follow) const;
  bool MustWaitForOthers(int slots, Instant now) const;
  void FeedOne(LinkId link, Replica& replica, const TimeSlice& slice);
  void SendRecords(LinkId link, Replica& replica);
  bool WouldFail(const SlotSet& slots, bool has_data, Instant now) const;
  // Returns false if the state machine cannot copy a slot.
  bool SendSlots(LinkId link, Replica& replica, const TimeSlice& slice);
  void Send(LinkId link, Replica& replica, CopyMessage message, size_t bytes = 0);
  static bool HasRoom(const Replica& replica);
  bool MaySendSlots(const Replica& replica) const;
  // The replica has been sent the whole log, and its window has room.
  bool IsCurrent(const Replica& replica) const;
  // Returns the replica that compares digests next, if any. One replica compares all slots before
  // the next begins.
  std::optional<LinkId> NextToCompare() const;
  SlotDigests NextDigests();
  // A difference does not show which copy is wrong. So the leader asks all replicas about that
  // slot, and the minority is replaced, which may be the leader.
  void AdvanceInquiry();
  uint64_t DigestOfCopies() const;  // See RecordsMessage::copies.
  void HangUp(LinkId link);

  ShardCopy* copy_;
  Pings* pings_ = nullptr;
  Epoch term_;
  absl::Duration timeout_;
  size_t most_deferred_bytes_;
  double rate_ = 0;
  Instant ticked_at_ = Instant::InfinitePast(), queue_moved_at_ = Instant::InfinitePast();
  Instant advanced_ = Instant::InfinitePast();
  uint64_t safe_ = 0;
  uint64_t round_ = 0;
  std::optional<std::vector<CopyId>> in_sync_;
  bool compare_written_ = true;  // Every second comparison prefers a disputed or written slot.
  uint64_t compared_write_ = 0;  // The offset of the last record whose slot was compared.
  SlotId compare_next_;
  uint32_t compared_ = 0;           // Counts the finished passes through all slots.
  std::optional<LinkId> compares_;  // The replica that gets the digests.
  struct Inquiry {
    uint64_t number = 0;
    SlotId slot;
  };
  std::optional<Inquiry> inquiry_;
  uint64_t inquiries_ = 0;
  std::optional<SlotId> outvoted_;
  // The slot at which a snapshot has failed, until a snapshot passes that slot.
  struct Uncopied {
    SlotId slot;
    uint64_t offset = 0;  // The end of the log at the failure.
    Instant again;        // Until then, a replica that needs this slot is refused.
  };
  std::optional<Uncopied> uncopied_;
  std::map<LinkId, Replica> replicas_;
  std::vector<Outgoing> outgoing_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_SENDER_H_
