// Whether this node may serve, and until when.

#ifndef CLUSTERKIT_ENGINE_SERVING_H_
#define CLUSTERKIT_ENGINE_SERVING_H_

#include <cstdint>
#include <memory>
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
class Serving {
 public:
  // `options` and `sets` outlive this. `restarted`: this node served before, and may have been
  // replaced without knowing it yet.
  Serving(const Options& options, const VoterSets& sets, bool restarted, Instant now);

  // --- Lease ---------------------------------------------------------------------------------
  // A voter answered something that we sent at `sent`. `counts`: its set of voters.
  void OnVoterAnswered(const NodeId& voter, uint64_t counts, Instant sent);
  // Whether this node's own answer counts, if it is a voter; see VoterAdmission::SupportsOwnLease.
  void CountOwnAnswer(bool counts);
  void Untrack(const NodeId& node);
  // The lease reaches ServeLease() beyond the sending of what a majority has answered. The
  // sending, not the answer: a voter begins to count our silence no earlier than that.
  void Renew(const ClusterView& view, Instant now);
  // A majority answered what we sent less than ServeLease() ago.
  bool Confirmed(const ClusterView& view, Instant now);
  // This node owns slots, and its lease ends soon: ask the voters again.
  bool NeedsAnswers(const ClusterView& view, Instant now) const;
  // Ends the authority of every view given out so far.
  void Revoke();
  // Does that, and forgets all answers: what they confirmed was another role, or other data.
  void BeginAnew(Instant now);
  void OnNewRole(Instant now) {
    BeginAnew(now);
    gave_way_.reset();
  }
  // This node was elected with votes that it had asked for at `asked`. Until that round is over
  // nobody else can win.
  void OnElected(Instant asked);
  std::shared_ptr<const ServeLease> lease() const { return lease_; }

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

  // --- Cluster state -------------------------------------------------------------------------
  // True if state or reason changed. Spec: "Cluster state", with Redis's delays before a primary
  // goes back to ok.
  bool Evaluate(const ClusterView& view, Instant now);
  ClusterState state() const { return state_; }
  DownReason reason() const { return reason_; }

  // --- The host ------------------------------------------------------------------------------
  void OnHostAlive(Instant now) { host_alive_ = now; }
  // While `silent`, the host counts as stalled whatever it reports.
  void FallSilent(bool silent) { silent_ = silent; }
  bool HostStalled(Instant now) const;

  // No answers are remembered of other nodes than the known ones.
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  // The node that this one voted for may lead the shard.
  bool MayBeReplaced(const ClusterView& view) const;
  // The latest sending that a majority of voters, this node included, has answered.
  std::optional<Instant> AnsweredByMajority(const ClusterView& view, Instant now);
  void CountVoters(const ClusterView& view);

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
  Instant started_;
  bool restarted_;
  std::shared_ptr<ServeLease> lease_ = std::make_shared<ServeLease>();
  absl::btree_map<NodeId, Answer> answered_;  // By voters; when we had sent what they answered.
  std::optional<GaveWay> gave_way_;
  bool own_answer_ = true;
  Instant role_began_ = Instant::InfinitePast();
  // Everything here is asked for at each input, but views and answers change less often. What
  // follows from them is kept, with the version of the view it was found for; zero: outdated.
  std::optional<Instant> majority_answered_;
  uint64_t majority_version_ = 0;
  uint64_t majority_of_ = 0;   // The digest of the voters that were counted.
  int reachable_ = 0;          // Voters.
  bool owner_failed_ = false;  // Of any slot.
  uint64_t voters_version_ = 0;
  ClusterState state_ = ClusterState::kFail;
  DownReason reason_ = DownReason::kStarting;
  std::optional<Instant> minority_since_;  // Last moment in a minority.
  std::optional<Instant> host_alive_;
  bool silent_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ENGINE_SERVING_H_
