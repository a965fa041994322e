// What a leader sends to the replicas of its shard.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_FEED_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_FEED_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/copy_set.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "service/copy/shard_copy.h"
#include "service/replication/follower_progress.h"
#include "service/replication/message.h"
#include "service/replication/pings.h"
#include "service/turn.h"

namespace clusterkit {

// A replica goes on where it stopped, if the log here still has what it missed. Otherwise it gets a
// snapshot of the slots that may differ, a few at a time, and in between the records since. A slow
// replica is sent no more than it confirms, and costs no memory: if it falls behind the log, it has
// to ask again.
//
// Thread-compatible. What is to be sent gathers in here until Take().
class CopyFeed {
 public:
  struct Outgoing {
    Outgoing(LinkId to, std::optional<CopyMessage> what) : link(to), message(std::move(what)) {}
    // A SlotSet does not promise this, and a growing vector would copy all messages.
    Outgoing(Outgoing&&) noexcept = default;
    Outgoing& operator=(Outgoing&&) noexcept = default;

    LinkId link;
    std::optional<CopyMessage> message;  // Empty: hang up.
  };

  static constexpr size_t kMostDeferredBytes = size_t{256} << 20;  // For all shards of a process.

  // `copy` outlives this, and leads in `term`. A link that confirms nothing for `patience` is given
  // up. A replica keeps the records of a slot in memory while that slot arrives; beyond
  // `most_deferred_bytes` writes to the slot wait.
  CopyFeed(ShardCopy* copy, Epoch term, absl::Duration patience,
           size_t most_deferred_bytes = kMostDeferredBytes)
      : copy_(copy), term_(term), patience_(patience), most_deferred_bytes_(most_deferred_bytes) {}

  Epoch term() const { return term_; }
  // This leader was elected to its own place, and has written the first record of that term.
  void OnTerm(Epoch term) { term_ = term; }
  // No failover takes back the records up to here.
  void OnSafe(uint64_t offset) { safe_ = offset; }
  // The copies that the voters would elect. Without a call all copies count as such.
  void OnInSync(const std::vector<CopyId>& members) { in_sync_ = members; }
  // No replica gets more bytes of a snapshot in a second. Zero: no limit.
  void LimitSnapshots(uint64_t rate) { rate_ = static_cast<double>(rate); }

  // A replica of this shard has asked for a copy. Its former link is given up.
  void OnFollow(LinkId link, const FollowMessage& follow, Instant now);
  void OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now);
  void OnLinkDown(LinkId link) { replicas_.erase(link); }
  // Call it after each change of the data, and after the above. Records are sent at once, and
  // snapshots go on until the turn is over.
  void Feed(const Turn& turn = Turn());
  // A snapshot could go on now.
  bool HasWork() const;
  // Each replica has synced the whole log, and has confirmed each message.
  bool IsIdle() const;
  // Writes to this slot have to wait until its snapshot has reached a replica.
  bool Holds(SlotId slot) const;
  // From time to time, so that replicas hear that the leader is there, and compare what they have.
  // `time`: see RecordsMessage.
  void Tick(Instant now, uint64_t time = 0, bool compares = true);
  std::vector<Outgoing> Take() { return std::exchange(outgoing_, {}); }
  // The same without an allocation. `take` must not call the feed.
  template <typename Take>
  void Drain(Take take) {
    for (const Outgoing& out : outgoing_) take(out);
    outgoing_.clear();
    if (outgoing_.capacity() > kMostKeptOutgoing) outgoing_.shrink_to_fit();
  }

  std::vector<ConfirmedCopy> Confirmed() const;
  const NodeId* NodeAt(LinkId link) const;  // Null: no replica has that link.
  // The last confirmation on that link was made no earlier. InfiniteFuture: it confirms no message.
  // REQUIRES: NodeAt(link).
  Instant ConfirmedAfter(LinkId link) const { return replicas_.at(link).taken_sent_at; }
  // No replica is too old for a record that is RecordHeader::failed.
  bool TakesFailedRecords() const;
  // Each replica among `copies` may have got the records up to here as a snapshot, and
  // so has not tried their calls.
  uint64_t SkippedByAll(const std::vector<CopyId>& copies) const;
  // How many of `copies` were low on space when they last spoke, if that was after `since`.
  int CountLowOnSpace(const std::vector<CopyId>& copies, Instant since) const;

  // Returns the number of a round in which each replica is sent a message that is not sent yet. All
  // calls before the next Feed() share those messages.
  uint64_t BeginRound() { return ++round_; }
  uint64_t round() const { return round_; }
  // A round then takes a ping in place of an empty message. `pings` may be null, and outlives this.
  void UsePings(Pings* pings) { pings_ = pings; }
  void OnPong(LinkId link, uint64_t round);
  // The last round that all of `copies` but the one of `self` have confirmed in this leader's term.
  uint64_t ConfirmedRound(const std::vector<CopyId>& copies, const NodeId& self) const;

  // A replica asks for proof that it has all writes acknowledged so far: see ReplicaReads. Without
  // a lease, that takes a round.
  void OnProbe(LinkId link, uint64_t number, bool leased);
  bool has_probes() const;
  // This node has still led when `round` began.
  void AnswerProbes(uint64_t round);

  struct Progress {
    LinkId link;
    NodeId node;
    uint64_t confirmed = 0;       // Offset. Zero while the first copy is on its way.
    uint32_t slots = kSlotCount;  // Of the copy, that were sent.
    Instant heard = {};
  };
  std::vector<Progress> ProgressOfAll() const;
  // When any replica last came further, or else when the first one asked. A new link is no advance,
  // and neither is a snapshot that begins a slot again after a failure.
  Instant advanced() const { return advanced_; }

 private:
  static constexpr size_t kMostKeptOutgoing = 4;

  using Replica = FollowerProgress;
  using State = FollowerProgress::State;

  // The slots in which the replica's data may differ from the data here.
  SlotSet SlotsToSend(const FollowMessage& follow) const;
  bool MustWaitForOthers(int slots, Instant now) const;
  void FeedOne(LinkId link, Replica& replica, const Turn& turn);
  void SendRecords(LinkId link, Replica& replica);
  bool WouldFail(const SlotSet& slots, bool has_data, Instant now) const;
  // False: a slot cannot be copied.
  bool SendSlots(LinkId link, Replica& replica, const Turn& turn);
  void Send(LinkId link, Replica& replica, CopyMessage message, size_t bytes = 0);
  static bool HasRoom(const Replica& replica);
  bool MaySendSlots(const Replica& replica) const;
  // It has been sent everything.
  bool IsCurrent(const Replica& replica) const;
  // Replicas take turns, for all slots each: should the copy here be the wrong one, the others are
  // not all replaced by it at once. Empty: nobody is to compare anything now.
  std::optional<LinkId> NextToCompare() const;
  SlotDigests NextDigests();
  void HangUp(LinkId link);

  ShardCopy* copy_;
  Pings* pings_ = nullptr;
  Epoch term_;
  absl::Duration patience_;
  size_t most_deferred_bytes_;
  double rate_ = 0;
  Instant ticked_at_ = Instant::InfinitePast();
  Instant advanced_ = Instant::InfinitePast();
  uint64_t safe_ = 0;
  uint64_t round_ = 0;
  std::optional<std::vector<CopyId>> in_sync_;
  bool compare_written_ = true;
  uint64_t compared_write_ = 0;  // The offset of the last record whose slot was compared.
  SlotId compare_next_;
  uint32_t compared_ = 0;
  std::optional<LinkId> compares_;  // Who gets the digests.
  // The slot at which a snapshot has failed, until a snapshot passes that slot.
  struct Uncopied {
    SlotId slot;
    uint64_t offset = 0;  // The end of the log then.
    Instant again;
  };
  std::optional<Uncopied> uncopied_;
  std::map<LinkId, Replica> replicas_;
  std::vector<Outgoing> outgoing_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_COPY_FEED_H_
