// LeaseQuorum is the primary's half of the lease: it tracks which voters have answered.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_LEASE_QUORUM_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_LEASE_QUORUM_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "clusterkit/voter_sets.h"

namespace clusterkit {

// Thread-compatible.
class LeaseQuorum {
 public:
  // `options` and `sets` must outlive this object.
  LeaseQuorum(const Options& options, const VoterSets& sets) : options_(&options), sets_(&sets) {}

  // Notes that `voter` answered a ping sent at `sent`. `counts` is the digest of its voter set.
  void OnVoterAnswered(const NodeId& voter, uint64_t counts, Instant sent);
  // Whether this node's own answer counts, if it is a voter; see VoterAdmission::SupportsOwnLease.
  void CountOwnAnswer(bool counts);
  void Untrack(const NodeId& node);
  // Returns whether a majority has answered pings sent less than ServeLease() ago.
  bool Confirmed(const ClusterView& view, Instant now);
  // Returns the end of the lease, if there is one: ServeLease() after the sending of the pings that
  // a majority has answered. A voter counts this node's silence from no earlier than that sending.
  std::optional<Instant> LeaseEnd(const ClusterView& view, Instant now);
  // Forgets all answers, because they confirmed another role, or other data.
  void BeginAnew(Instant now);
  void OnNewRole(Instant now) {
    BeginAnew(now);
    gave_way_.reset();
  }

  // --- Giving way ----------------------------------------------------------------------------
  // Notes that this node voted for its own successor, which may then serve without this node's
  // knowledge. So this node gets no lease until it knows that the successor lost: the successor
  // withdraws, or answers as a replica a ping sent after the vote expires at `until`. The voters'
  // answers are not enough: other voters confirm this node as soon as their votes expire, and a
  // lone voter needs no confirmation.
  void OnVotedForSuccessor(const NodeId& successor, Instant until);
  // Returns whether this node, as the only voter, may have elected a node other than `candidate`.
  bool MadeAnotherSuccessor(const ClusterView& view, const NodeId& candidate) const;
  // The sender of `header` withdraws (`asked`: InfiniteFuture), or answers a ping from `asked`.
  void OnSuccessorSpoke(const Header& header, Instant asked);

  // Returns whether all remembered answers are from known nodes.
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  // Returns whether the successor that this node voted for may lead the shard.
  bool MayBeReplaced(const ClusterView& view) const;
  // Returns the latest send time for which a majority of voters, counting this node, has answered.
  std::optional<Instant> AnsweredByMajority(const ClusterView& view, Instant now);

  void Recount(const ClusterView& view);

  struct GaveWay {
    NodeId to;
    Instant until;
  };
  struct Answer {
    uint64_t counts = 0;
    Instant sent;
  };

  const Options* options_;
  const VoterSets* sets_;
  absl::btree_map<NodeId, Answer> answered_;  // Each voter's latest answer.
  std::optional<GaveWay> gave_way_;
  bool own_answer_ = true;
  Instant role_began_ = Instant::InfinitePast();
  // Each input needs the majority's answer, but views and answers change less often. So the result
  // is cached with the version of its view. Version zero marks the cache as outdated.
  std::optional<Instant> majority_answered_;
  uint64_t majority_version_ = 0;
  uint64_t majority_of_ = 0;  // The digest of the voters that were counted.
  // While all voters count the same voters, the latest answers that make a majority, by their time.
  // A further answer then changes the result without a recount. Otherwise it is empty.
  absl::btree_set<std::pair<Instant, NodeId>> latest_;
  bool uncounted_ = false;  // An answer has come that only Recount() can judge.
  Instant next_count_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_LEASE_QUORUM_H_
