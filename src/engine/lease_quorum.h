// The primary's half of the lease: which voters have answered, when voters follow from gossip.

#ifndef CLUSTERKIT_ENGINE_LEASE_QUORUM_H_
#define CLUSTERKIT_ENGINE_LEASE_QUORUM_H_

#include <cstdint>
#include <optional>

#include "absl/container/btree_map.h"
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
  // `options` and `sets` outlive this.
  LeaseQuorum(const Options& options, const VoterSets& sets) : options_(&options), sets_(&sets) {}

  // A voter answered something that we sent at `sent`. `counts`: its set of voters.
  void OnVoterAnswered(const NodeId& voter, uint64_t counts, Instant sent);
  // Whether this node's own answer counts, if it is a voter; see VoterAdmission::SupportsOwnLease.
  void CountOwnAnswer(bool counts);
  void Untrack(const NodeId& node);
  // A majority answered what we sent less than ServeLease() ago.
  bool Confirmed(const ClusterView& view, Instant now);
  // The end of the lease: ServeLease() after the sending of what a majority has answered. A voter
  // begins to count the silence of this node no earlier than that sending. Empty: there is no
  // lease.
  std::optional<Instant> LeaseEnd(const ClusterView& view, Instant now);
  // Forgets all answers, because they confirmed another role, or other data.
  void BeginAnew(Instant now);
  void OnNewRole(Instant now) {
    BeginAnew(now);
    gave_way_.reset();
  }

  // --- Giving way ----------------------------------------------------------------------------
  // This node voted for its own successor. With that vote the successor may serve without the
  // knowledge of this node. So this node gets no lease until it knows that the successor lost: it
  // withdraws, or answers as a replica a ping from after the end of the vote, `until`. Others
  // confirm this node as soon as their votes are void, and a lone voter needs nobody to confirm it.
  void OnVotedForSuccessor(const NodeId& successor, Instant until);
  // This node is the only voter, and another one than `candidate` may serve by its vote alone.
  bool MadeAnotherSuccessor(const ClusterView& view, const NodeId& candidate) const;
  // The sender of `header` withdraws (`asked`: InfiniteFuture), or answers a ping from `asked`.
  void OnSuccessorSpoke(const Header& header, Instant asked);

  // No answers are remembered of other nodes than the known ones.
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  // The node that this one voted for may lead the shard.
  bool MayBeReplaced(const ClusterView& view) const;
  // The latest sending that a majority of voters, this node included, has answered.
  std::optional<Instant> AnsweredByMajority(const ClusterView& view, Instant now);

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
  absl::btree_map<NodeId, Answer> answered_;  // By voters; when we had sent what they answered.
  std::optional<GaveWay> gave_way_;
  bool own_answer_ = true;
  Instant role_began_ = Instant::InfinitePast();
  // Everything here is asked for at each input, but views and answers change less often. What
  // follows from them is kept, with the version of the view it was found for; zero: outdated.
  std::optional<Instant> majority_answered_;
  uint64_t majority_version_ = 0;
  uint64_t majority_of_ = 0;  // The digest of the voters that were counted.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ENGINE_LEASE_QUORUM_H_
