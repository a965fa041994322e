// What a voter has promised in which shard: the memory that makes elections safe.

#ifndef CLUSTERKIT_VOTE_LEDGER_H_
#define CLUSTERKIT_VOTE_LEDGER_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/copy_set.h"
#include "clusterkit/message.h"
#include "clusterkit/persistent_state.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Keyed by shard, not by the failed primary: two views may differ on who that is, and a voter
// must not vote twice because of it. Thread-compatible.
class VoteLedger {
 public:
  // At most `max_entries` votes are remembered one by one, and as many sets of copies.
  // `rounds_end`: when every round that a vote of `state` was given in is surely over, for when it
  // was given is not known any more.
  VoteLedger(VoteLedgerState state, size_t max_entries,
             Instant rounds_end = Instant::InfinitePast());

  // The last epoch in which this node voted in this shard; if that is not known, a greater one.
  Epoch VotedIn(const ShardId& shard) const;
  // For whom that vote was.
  std::optional<NodeId> VotedFor(const ShardId& shard) const;
  // The epoch a request of this shard must exceed.
  Epoch LastEpoch(const ShardId& shard) const;
  // How long another candidate's round may still count our vote; empty if no such round is open.
  std::optional<absl::Duration> BlockedFor(const ShardId& shard, const NodeId& candidate,
                                           Instant now) const;
  bool RoundOpen(const ShardId& shard, Instant now) const;
  // Whether this node takes the leader of a shard, elected in `term`, for a voter; see Doubt().
  bool Counts(const ShardId& shard, const NodeId& leader, Epoch term) const;
  // The last election of this shard that may have been won with the vote of this node; zero if it
  // gave none.
  Epoch Undecided(const ShardId& shard) const;
  // The votes, of all shards, that may still be counted.
  std::vector<VoteRecord> OpenRounds(Instant now) const;
  // The greatest epoch ever voted in.
  Epoch LastVoteEpoch() const;

  // REQUIRES: epoch > LastEpoch(shard). `round_end`: when the vote has surely stopped counting.
  void Grant(const ShardId& shard, Epoch epoch, const NodeId& candidate, Instant round_end);
  // The candidate has won: nobody counts the vote any more.
  void EndRound(const ShardId& shard, Epoch epoch, const NodeId& candidate);
  // The candidate gave up.
  void OnLost(const ShardId& shard, Epoch epoch, const NodeId& candidate);
  // A candidate answers what was sent at `sent`: that it has won no election after `term`.
  void OnCandidateSpoke(const ShardId& shard, const NodeId& candidate, Epoch term, Instant sent);
  // An operator says that the node is gone, whatever it had won.
  void OnForgotten(const NodeId& candidate);
  // `leader`, elected in `term`, takes the place of a voter. If this node voted in a later
  // election, then whoever won that one relies on the voters that there were. So the leader does
  // not count before it wins again, or that election turns out to be lost. Zero: a shard without
  // terms has no safe writes that could be lost by this.
  void Doubt(const ShardId& shard, const NodeId& leader, Epoch term);
  // Ends a doubt of `leader` for good if the leader counts with `term`. Otherwise the next vote in
  // the shard would bring the doubt back.
  void EndDoubt(const ShardId& shard, const NodeId& leader, Epoch term);
  // Changes whenever Counts() may have changed by itself.
  uint64_t doubts_version() const { return doubts_version_; }
  // Counts the calls of Grant(), and those of Accept() that changed something.
  uint64_t promises() const { return promises_; }
  void RaiseFloor(Epoch floor);

  // --- Sets of copies ------------------------------------------------------------------------
  // The latest set that was accepted. An open one if there was none.
  const CopySet& CopiesOf(const ShardId& shard) const;
  bool HoldsCopies() const { return held_sets_ > 0; }
  // Accepts a set of the primary `of`, or says why not. A set that was accepted before is accepted
  // again. If something has changed, the ledger must be durable before the answer leaves.
  struct Acceptance {
    CopiesRefusal refusal = CopiesRefusal::kNone;
    bool changed = false;
  };
  Acceptance Accept(const ShardId& shard, const NodeId& of, const CopySet& set);
  // Another voter holds this. The later vote and the later set are kept.
  void Learn(const VoteRecord& told);
  // Up to `most` entries with a set, of shards after `after`, or from the first one on.
  std::vector<VoteRecord> CopiesAfter(const std::optional<ShardId>& after, size_t most) const;

  // Later sets than these may have been lost with the voters that knew them.
  void TaintCopies();
  Epoch floor() const { return floor_; }

  // All but VoteLedgerState::voter.
  VoteLedgerState state() const;

 private:
  struct Entry {
    Epoch epoch;
    NodeId candidate;
    Instant round_end = Instant::InfinitePast();
    CopySet copies;
    VoteDoubt doubt;
  };
  static VoteRecord RecordOf(const ShardId& shard, const Entry& entry);
  void Hold(Entry& entry, const CopySet& set);
  void MakeRoom();

  size_t max_entries_;
  Epoch floor_;
  size_t held_sets_ = 0;  // Entries with a set.
  uint64_t doubts_version_ = 0, promises_ = 0;
  Instant last_round_end_ = Instant::InfinitePast();
  absl::btree_map<ShardId, Entry> entries_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_VOTE_LEDGER_H_
