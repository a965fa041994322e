// Elections: when a replica stands, when it has won, and when a voter votes.
//
// "Where is a vote granted?" -> ConsiderVote(); to oneself, VoteForSelf(). Differs from Redis:
// votes are per shard and not per epoch, rounds are short and known to the voters, refusals are
// answers, and the freshest replica need not wait. docs/internals/protocol.md gives the reasons.

#ifndef CLUSTERKIT_FAILOVER_COORDINATOR_H_
#define CLUSTERKIT_FAILOVER_COORDINATOR_H_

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
#include "clusterkit/persistent_state.h"
#include "clusterkit/random.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "clusterkit/vote_ledger.h"
#include "clusterkit/voter_admission.h"
#include "clusterkit/voter_sets.h"

namespace clusterkit {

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
// What a winner learns from its votes about the safe writes of its shard.
struct SafeWritesBefore {
  bool any = false;      // There were some: a voter holds a set of copies.
  bool tainted = false;  // Some may be lost; see CopySet.
  CopySet in_sync = {};  // The latest set among the votes.
  bool unclean = false;  // An operator had this copy win, whatever the sets say.
};
struct Promote {  // Won: take the primary's slots under this config epoch.
  Epoch epoch;
  NodeId primary;
  int votes = 0, needed = 0;
  std::optional<Instant> asked = {};  // When the votes were asked for; empty: nobody voted.
  SafeWritesBefore before = {};
};
struct KeepPlace {  // This node, a primary, was elected to what it is: take this config epoch.
  Epoch epoch;
  int votes = 0, needed = 0;
  SafeWritesBefore before = {};
};
struct ReportIneligible {
  Ineligible reason = Ineligible::kNone;
};
using ElectionStep = std::variant<ScheduleElection, StartElection, WithdrawElection, Promote,
                                  KeepPlace, ReportIneligible>;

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

  // --- Progress ------------------------------------------------------------------------------
  // Of this node. `current_at`: when its copy was last known to be current; InfinitePast if nobody
  // knows.
  void OnOwnProgress(const Progress& progress, Instant current_at);
  // The number of the copy here; see CopyId. In a shard with safe writes a copy is elected only if
  // the voters know it for one that has all of them.
  void OnOwnCopy(uint64_t number) { own_copy_ = number; }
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
  // primary, which ceases to serve when it votes. `anyway`: this node may win although its copy may
  // lack safe writes.
  void OnCommand(const NodeId& primary, bool agreed, bool anyway, Instant until);
  void ForgetCommand();
  // This node is a primary, and stands for its own place. Ends in KeepPlace or WithdrawElection, by
  // Advance(). Without effect while it stands, or rests after a lost round. `anyway`: as above.
  std::vector<ElectionStep> StandForOwnPlace(const ClusterView& view, bool anyway,
                                             Epoch current_epoch, const ShardServed& served,
                                             Instant now);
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
  // The voters of the view are others than `before`.
  void OnVoters(const ClusterView& view, const std::vector<Voter>& before);
  // For these see VoterAdmission.
  void OnPromoted(const VoterAdmission::Promotion& promotion) { admission_.OnPromoted(promotion); }
  // A voter answered a ping from `sent`. What this node learns from the answer is in the ledger.
  bool OnVoterAnswered(const ClusterView& view, const Header& voter, const Heartbeat& pong,
                       Instant sent, Epoch current_epoch);
  bool SupportsOwnLease() const { return admission_.SupportsOwnLease(); }
  bool VotesProvisionally() const { return admission_.provisional(); }
  bool InheritsVote() const { return admission_.inherits(); }
  std::vector<NodeId> FormerVoters() const { return admission_.FormerVoters(); }
  // This node has to learn which sets of copies the other voters hold. If a voter has told a part
  // of them, HeardUpTo() is the last shard of that part.
  bool MustHearVoters() const { return Abstaining() || HasLostVoters(); }
  bool HasLostVoters() const { return admission_.MustHear(); }
  std::optional<ShardId> HeardUpTo(const NodeId& voter) const;
  // An operator has this voter go on without what nobody can tell it any more. False: it waits for
  // nothing of the kind.
  bool GiveUpLearning();
  // What goes with this node's vote: the set of copies that it accepted last.
  CopySet CopiesToTell(const ShardId& shard) const;
  // A primary wants a set of copies for its shard. If the ledger has changed, the ledger must be
  // durable before the answer leaves.
  VoteLedger::Acceptance ConsiderCopies(const ClusterView& view, const ShardId& shard,
                                        const NodeId& primary, const CopySet& set);
  // Here votes are granted, except that of a candidate for itself. After a grant the ledger must be
  // durable before the answer leaves.
  VoteDecision ConsiderVote(const ClusterView& view, const Header& candidate,
                            const FailoverAuthRequest& request, const ShardServed& served,
                            Instant now);
  void OnWithdraw(const NodeId& candidate, const FailoverAuthWithdraw& withdraw);
  // A vote that this node gave in this shard, perhaps to itself, may still be counted.
  bool RoundOpen(const ShardId& shard, Instant now) const { return ledger_.RoundOpen(shard, now); }
  bool Abstaining() const { return admission_.Abstains(); }
  const VoteLedger& ledger() const { return ledger_; }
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
    bool anyway = false;    // Whatever the voters know of the copy here.
    bool old_data = false;  // Too old to win, unless the voters know that it has all safe writes.
    struct Vote {
      uint64_t counts = 0;  // The voter's set of voters.
      CopySet copies;
    };
    absl::btree_map<NodeId, Vote> votes;
    uint32_t most_voters = 0;                          // See FailoverAuthAck::voters.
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
    bool anyway = false;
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
  Ineligible Eligibility(const ClusterView& view, const NodeView& primary, bool consent,
                         Instant now) const;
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
  bool IsInSync(const NodeId& self, const Campaigning& round,
                const std::vector<VoterSets::Answer>& votes) const;
  void LearnCopies(const NodeView& self, const Campaigning& round, bool won);
  static SafeWritesBefore Before(const Campaigning& round);
  absl::Duration RestFor(const Campaigning& round, Rng& rng) const;
  bool HasConsent(const NodeId& primary, Instant now) const;
  bool Commanded() const { return consent_.has_value() && consent_->commanded; }

  // Voter (failover_coordinator.cc).
  bool SetsMatter(const ClusterView& view);
  VoteRefusal CheckClaim(const ClusterView& view, const FailoverAuthRequest& request,
                         std::optional<NodeId>& newer_owner) const;
  bool KnowsFresherSibling(const ClusterView& view, const Header& candidate,
                           const FailoverAuthRequest& request) const;

  const Options* options_;
  const VoterSets* sets_;
  VoteLedger ledger_;
  VoterAdmission admission_;
  uint64_t judged_view_ = 0;  // Its version; the next is true of it.
  bool voter_has_safe_writes_ = false;
  Progress own_;
  Instant own_current_at_ = Instant::InfinitePast();
  uint64_t own_copy_ = 0;
  absl::btree_map<NodeId, Sibling> siblings_;
  std::variant<Idle, Waiting, Campaigning, Resting> state_;
  int timeouts_ = 0;  // Rounds in a row that ended without an answer either way.
  int refused_ = 0;   // Rounds in a row that voters refused.
  // Rounds in a row in which the voters knew of better copies. Somebody has to come back, or an
  // operator to decide, and until then more rounds would only bind the voters.
  int out_of_sync_ = 0;
  std::optional<Consent> consent_;
  Ineligible last_ineligible_ = Ineligible::kNone;
  absl::btree_map<ShardId, FreshnessRefusal> freshness_refusals_;
  absl::btree_map<NodeId, ShardId> heard_up_to_;  // Voters that have told a part of their sets.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_FAILOVER_COORDINATOR_H_
