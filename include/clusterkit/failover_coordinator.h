// Elections: when a replica stands, when it has won, and when a voter votes.
//
// "Where is a vote granted?" -> ConsiderVote(); to oneself, VoteForSelf(). Differs from Redis:
// votes are per shard and not per epoch, rounds are short and known to the voters, refusals are
// answers, and the freshest replica need not wait. docs/internals/protocol.md gives the reasons.

#ifndef CLUSTERKIT_FAILOVER_COORDINATOR_H_
#define CLUSTERKIT_FAILOVER_COORDINATOR_H_

#include <memory>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/state_store.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "clusterkit/voter_sets.h"

namespace clusterkit {

class VoteLedger;
class VoterAdmission;

// What the caller has to do for the candidate, in order.
struct ScheduleElection {
  absl::Duration delay;
  int rank = 0;
};
struct StartElection {  // Adopt the epoch, make it durable, then send the request to all voters.
  FailoverAuthRequest request;
  int needed = 0;
  ElectionStarted::Cause cause = ElectionStarted::Cause::kPrimaryFailed;
  // What came of asking ourselves; empty if we have no vote. If granted, the ledger has changed.
  std::optional<VoteRefusal> own_vote;
};
struct WithdrawElection {  // Tell the voters that this epoch no longer counts.
  Epoch epoch;
  ElectionEnded::How how = ElectionEnded::How::kTimeout;
  int votes = 0, needed = 0;
};
struct Promote {  // Won: take the primary's slots under this config epoch.
  Epoch epoch;
  NodeId primary;
  int votes = 0, needed = 0;
  std::optional<Instant> asked = {};  // When the votes were asked for; empty: nobody voted.
};
struct ReportIneligible {
  Ineligible reason = Ineligible::kNone;
};
using ElectionStep =
    std::variant<ScheduleElection, StartElection, WithdrawElection, Promote, ReportIneligible>;

// For how long a shard may still be served because this node supported a lease.
struct ShardServed {
  // By the primary that a candidate wants to replace; see FailureDetector::MayServeFor.
  absl::Duration by_primary;
  // By other primaries of the shard. The candidate may not know of them.
  absl::Duration by_others;

  // A primary can consent to the end of its own lease only.
  absl::Duration Longest(bool primary_consents) const;
};

struct VoteDecision {
  VoteRefusal refusal = VoteRefusal::kNone;  // kNone: granted, the ledger has changed.
  absl::Duration retry_after;
  // With kStaleClaim: whose claim the candidate does not know yet.
  std::optional<NodeId> newer_owner;
};

// Thread-compatible. Spec: "Replica election and promotion".
class FailoverCoordinator {
 public:
  // `options` and `sets` outlive this. `ledger` as loaded; empty on a first start or if the file
  // had none. `now` as everywhere.
  FailoverCoordinator(const Options& options, const VoterSets& sets,
                      std::optional<VoteLedgerState> ledger, Instant now);
  FailoverCoordinator(FailoverCoordinator&&) noexcept;
  FailoverCoordinator& operator=(FailoverCoordinator&&) noexcept;
  ~FailoverCoordinator();

  // --- Progress ------------------------------------------------------------------------------
  // Of this node. `current_at`: when its copy was last known to be current; InfinitePast if nobody
  // knows.
  void OnOwnProgress(const Progress& progress, Instant current_at);
  // Of any other replica. `final_for`: the replica gets nothing more from this primary. That holds
  // until the replica tells of another progress.
  void OnProgress(const NodeId& node, const Progress& progress, std::optional<NodeId> final_for);
  void Untrack(const NodeId& node);

  // --- Candidate -----------------------------------------------------------------------------
  // Moves the election on. `current_epoch` is the greatest epoch known. `served` matters if this
  // node is a voter: then it asks itself for a vote, too.
  std::vector<ElectionStep> Advance(const ClusterView& view, Epoch current_epoch, Instant now,
                                    Rng& rng, const ShardServed& served = {});
  // The primary of this node lost the data of its slots, and asks this node to replace it. `left`:
  // the old copy that the primary still has, if that is synced. If this node has more, it may stand
  // however old its data is. The request is void once the primary's config epoch is above `epoch`.
  void OnStandRequest(const NodeId& primary, Epoch epoch, const Progress& left, Instant now);
  // The primary takes its request back.
  void ForgetStandRequest();
  // An operator, or the primary itself, wants this node to replace its primary. This node stands at
  // once, whatever the age of its data and Options::no_failover say, and gives up at `until`.
  // `agreed`: the primary has paused its writes for this. Then the election needs the vote of the
  // primary, which ceases to serve when it votes.
  void OnCommand(const NodeId& primary, bool agreed, Instant until);
  void ForgetCommand();
  // Ends a round that is under way.
  std::vector<ElectionStep> Resign(const ClusterView& view);
  // A voter has voted for this node. True if that vote belongs to the round under way. `counts`:
  // whom the voter takes for voters; see VoterSets.
  bool OnAck(const NodeId& voter, uint64_t counts, const FailoverAuthAck& ack, Instant now);
  // A voter now takes others for voters than when it voted. Its vote is counted anew by that.
  void OnCounts(const NodeId& voter, uint64_t counts);
  bool OnRefusal(const NodeId& voter, const FailoverAuthRefusal& refusal, Instant now);
  // When the request of the round under way was sent; empty if there is none.
  std::optional<Instant> RoundStartedAt() const;
  Instant NextDeadline() const;

  // --- Voter ---------------------------------------------------------------------------------
  // Follows whether this node is a voter, and which rounds are over because they were won. True if
  // this node may use its vote from now on; the ledger has changed then and is to be saved.
  bool OnView(const ClusterView& view, Epoch current_epoch, Instant now);
  // This node took the place of a primary.
  struct Promotion {
    NodeId replaced;
    // With votes. Otherwise an operator answers for it that `replaced` is gone.
    bool elected;
    bool was_admitted;  // `replaced` was a voter, and did not abstain.
  };
  void OnPromoted(const Promotion& promotion);
  // A voter answered a ping from `sent`. True as for OnView().
  bool OnVoterAnswered(const ClusterView& view, const Header& voter, const Heartbeat& pong,
                       Instant sent, Epoch current_epoch);
  bool SupportsOwnLease() const;
  bool InheritsVote() const;
  std::vector<NodeId> FormerVoters() const;
  // Here votes are granted, except that of a candidate for itself. After a grant the ledger must be
  // durable before the answer leaves.
  VoteDecision ConsiderVote(const ClusterView& view, const Header& candidate,
                            const FailoverAuthRequest& request, const ShardServed& served,
                            Instant now);
  void OnWithdraw(const NodeId& candidate, const FailoverAuthWithdraw& withdraw);
  // A vote that this node gave in this shard, perhaps to itself, may still be counted.
  bool RoundOpen(const ShardId& shard, Instant now) const;
  bool Abstaining() const;
  const VoteLedger& ledger() const { return *ledger_; }
  // What has to be saved.
  VoteLedgerState state() const;
  // No progress is remembered of other nodes than the known ones.
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const;

 private:
  struct Sibling {
    Progress progress;
    std::optional<NodeId> final_for;
  };
  struct Idle {};
  struct Waiting {
    Instant since;
    absl::Duration jitter;
    Instant stands_at;  // As last computed; moves with what siblings say.
  };
  struct Campaigning {
    Epoch epoch;
    NodeId primary;
    Instant started_at, ends_at;
    bool agreed = false;    // The primary's own vote is needed.
    absl::btree_map<NodeId, uint64_t> votes;           // With the digest of whom each voter counts.
    absl::btree_map<NodeId, absl::Duration> refusals;  // With the voters' hints.
  };
  struct Resting {  // After a lost round.
    Instant until;
  };
  struct Consent {
    NodeId primary;
    Instant until;
    bool commanded = false;
    bool agreed = false;
    // If it asked because it lacks its data: what it has, and its config epoch.
    Progress left{};
    Epoch epoch{};
  };
  struct FreshnessRefusal {
    NodeId primary;
    Instant first;
    // The refusal is remembered while the primary has failed, and at least until this time.
    Instant kept_until = Instant::InfinitePast();
  };

  // Candidate (candidate.cc).
  Ineligible Eligibility(const NodeView& primary, bool consent, Instant now) const;
  bool DataIsOld(const NodeId& primary, Instant now) const;
  void Stop(ElectionEnded::How how, const ClusterView& view, std::vector<ElectionStep>& steps);
  int Rank(const ClusterView& view) const;
  bool EverybodyFresherIsExcluded(const ClusterView& view) const;
  Instant StandsAt(const ClusterView& view, const Waiting& waiting) const;
  void Stand(const ClusterView& view, const NodeView& primary, ElectionStarted::Cause cause,
             Epoch current_epoch, Instant now, const ShardServed& served,
             std::vector<ElectionStep>& steps);
  // Of this node, for `candidate`.
  void Vote(const ShardId& shard, const FailoverAuthRequest& request, const NodeId& candidate,
            Instant now);
  VoteRefusal VoteForSelf(const ClusterView& view, const FailoverAuthRequest& request,
                          const ShardServed& served, Instant now);
  void Count(const ClusterView& view, Instant now, Rng& rng, std::vector<ElectionStep>& steps);
  absl::Duration RestFor(const Campaigning& round, Rng& rng) const;
  bool HasConsent(const NodeId& primary, Instant now) const;
  bool Commanded() const { return consent_.has_value() && consent_->commanded; }

  // Voter (failover_coordinator.cc).
  VoteRefusal CheckClaim(const ClusterView& view, const FailoverAuthRequest& request,
                         std::optional<NodeId>& newer_owner) const;
  bool KnowsFresherSibling(const ClusterView& view, const Header& candidate,
                           const FailoverAuthRequest& request) const;

  const Options* options_;
  const VoterSets* sets_;
  std::unique_ptr<VoteLedger> ledger_;
  std::unique_ptr<VoterAdmission> admission_;
  Progress own_;
  Instant own_current_at_ = Instant::InfinitePast();
  absl::btree_map<NodeId, Sibling> siblings_;
  std::variant<Idle, Waiting, Campaigning, Resting> state_;
  int timeouts_ = 0;  // Rounds in a row that ended without an answer either way.
  int refused_ = 0;   // Rounds in a row that voters refused.
  std::optional<Consent> consent_;
  Ineligible last_ineligible_ = Ineligible::kNone;
  absl::btree_map<ShardId, FreshnessRefusal> freshness_refusals_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_FAILOVER_COORDINATOR_H_
