// What a voter has promised in which shard: the memory that makes elections safe.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_VOTE_LEDGER_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_VOTE_LEDGER_H_

#include <cstddef>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/state_store.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Keyed by shard, not by the failed primary: two views may differ on who that is, and a voter
// must not vote twice because of it. Thread-compatible.
class VoteLedger {
 public:
  // At most `max_entries` votes are remembered one by one.
  // `rounds_end`: when every round that a vote of `state` was given in is surely over, for when it
  // was given is not known any more.
  VoteLedger(VoteLedgerState state, size_t max_entries,
             Instant rounds_end = Instant::InfinitePast());

  // The epoch a request of this shard must exceed.
  Epoch LastEpoch(const ShardId& shard) const;
  // How long another candidate's round may still count our vote; empty if no such round is open.
  std::optional<absl::Duration> BlockedFor(const ShardId& shard, const NodeId& candidate,
                                           Instant now) const;
  bool RoundOpen(const ShardId& shard, Instant now) const;
  // The votes, of all shards, that may still be counted.
  std::vector<VoteRecord> OpenRounds(Instant now) const;
  // The greatest epoch ever voted in.
  Epoch LastVoteEpoch() const;

  // REQUIRES: epoch > LastEpoch(shard). `round_end`: when the vote has surely stopped counting.
  void Grant(const ShardId& shard, Epoch epoch, const NodeId& candidate, Instant round_end);
  // The candidate has won or given up: nobody counts the vote any more.
  void EndRound(const ShardId& shard, Epoch epoch, const NodeId& candidate);
  // Counts the calls of Grant().
  uint64_t promises() const { return promises_; }
  void RaiseFloor(Epoch floor);

  Epoch floor() const { return floor_; }

  // All but VoteLedgerState::voter.
  VoteLedgerState state() const;

 private:
  struct Entry {
    Epoch epoch;
    NodeId candidate;
    Instant round_end = Instant::InfinitePast();
  };
  void MakeRoom();

  size_t max_entries_;
  Epoch floor_;
  uint64_t promises_ = 0;
  Instant last_round_end_ = Instant::InfinitePast();
  absl::btree_map<ShardId, Entry> entries_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_VOTE_LEDGER_H_
