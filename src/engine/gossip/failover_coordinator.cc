// The voter's side of FailoverCoordinator. The candidate's is candidate.cc.

#include "clusterkit/failover_coordinator.h"
#include "engine/gossip/vote_ledger.h"
#include "engine/gossip/voter_admission.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

VoteLedgerState OrNone(const std::optional<VoteLedgerState>& ledger) {
  return ledger.value_or(VoteLedgerState());
}

}  // namespace

absl::Duration ShardServed::Longest(bool primary_consents) const {
  return primary_consents ? by_others : std::max(by_primary, by_others);
}

// A vote may count until the candidate's clock says that the round is over. When the votes of a
// loaded ledger were given is not known, but no round that they were given in lasts longer than the
// longest round from now.
FailoverCoordinator::FailoverCoordinator(const Options& options, const VoterSets& sets,
                                         std::optional<VoteLedgerState> ledger, Instant now)
    : options_(&options),
      sets_(&sets),
      ledger_(std::make_unique<VoteLedger>(OrNone(ledger), options.max_nodes,
                                           now + SurelyOver(kLongestRound))),
      admission_(std::make_unique<VoterAdmission>(sets, OrNone(ledger).voter)) {}

FailoverCoordinator::FailoverCoordinator(FailoverCoordinator&&) noexcept = default;
FailoverCoordinator& FailoverCoordinator::operator=(FailoverCoordinator&&) noexcept = default;
FailoverCoordinator::~FailoverCoordinator() = default;

void FailoverCoordinator::OnPromoted(const Promotion& promotion) {
  admission_->OnPromoted(promotion);
}
bool FailoverCoordinator::SupportsOwnLease() const { return admission_->SupportsOwnLease(); }
bool FailoverCoordinator::InheritsVote() const { return admission_->inherits(); }
std::vector<NodeId> FailoverCoordinator::FormerVoters() const { return admission_->FormerVoters(); }
bool FailoverCoordinator::RoundOpen(const ShardId& shard, Instant now) const {
  return ledger_->RoundOpen(shard, now);
}
bool FailoverCoordinator::Abstaining() const { return admission_->Abstains(); }

bool FailoverCoordinator::OnView(const ClusterView& view, Epoch current_epoch, Instant now) {
  for (const VoteRecord& vote : ledger_->OpenRounds(now)) {
    const NodeView* node = view.Find(vote.candidate);
    const bool won = node != nullptr && node->role == Role::kPrimary && node->shard == vote.shard &&
                     node->config_epoch >= vote.epoch;
    if (won) ledger_->EndRound(vote.shard, vote.epoch, vote.candidate);
  }
  absl::erase_if(freshness_refusals_, [&](const auto& entry) {
    if (now < entry.second.kept_until) return false;
    const NodeView* primary = view.Find(entry.second.primary);
    return primary == nullptr || primary->health != Health::kFail;
  });
  const std::optional<Epoch> floor = admission_->OnView(view, current_epoch, now);
  if (floor) ledger_->RaiseFloor(*floor);
  return floor.has_value();
}

bool FailoverCoordinator::OnVoterAnswered(const ClusterView& view, const Header& voter,
                                          const Heartbeat& pong, Instant sent,
                                          Epoch current_epoch) {
  const bool confirms = !pong.withholds_lease;
  const std::optional<Epoch> floor =
      admission_->OnAnswer(view, voter, confirms, sent, current_epoch);
  if (floor) ledger_->RaiseFloor(*floor);
  return floor.has_value();
}

VoteLedgerState FailoverCoordinator::state() const {
  VoteLedgerState state = ledger_->state();
  state.voter = admission_->memory();
  return state;
}

VoteRefusal FailoverCoordinator::CheckClaim(const ClusterView& view,
                                            const FailoverAuthRequest& request,
                                            std::optional<NodeId>& newer_owner) const {
  VoteRefusal refusal = VoteRefusal::kNone;
  NodeId last;
  request.slots.ForEach([&](SlotId slot) {
    const NodeId* owner = view.slots().OwnerOf(slot);
    if (owner == nullptr || *owner == last || refusal == VoteRefusal::kStaleClaim) return;
    last = *owner;
    const NodeView* node = view.Find(*owner);
    if (node == nullptr || view.slots().unclaimed().Contains(slot)) return;
    if (node->config_epoch > request.claim_epoch) {
      refusal = VoteRefusal::kStaleClaim;
      newer_owner = *owner;
    } else if (request.epoch <= node->config_epoch) {
      refusal = VoteRefusal::kOldEpoch;
    }
  });
  return refusal;
}

bool FailoverCoordinator::KnowsFresherSibling(const ClusterView& view, const Header& candidate,
                                              const FailoverAuthRequest& request) const {
  for (const auto& [id, sibling] : siblings_) {
    if (id == candidate.sender || sibling.final_for != request.primary) continue;
    if (!sibling.progress.synced) continue;
    const NodeView* node = view.Find(id);
    if (node == nullptr || node->role != Role::kReplica || node->shard != candidate.shard) continue;
    if (node->health != Health::kOnline || node->no_failover) continue;
    if (Progress::Compare(sibling.progress, candidate.progress) > 0) return true;
  }
  return false;
}

void FailoverCoordinator::Vote(const ShardId& shard, const FailoverAuthRequest& request,
                               const NodeId& candidate, Instant now) {
  ledger_->Grant(shard, request.epoch, candidate,
                 now + options_->VoteLength(request.round, request.primary_consents));
  // Epochs of this library's elections differ from shard to shard. Those of Redis may not.
  if (options_->OneVoteForAllShards()) ledger_->RaiseFloor(request.epoch);
}

VoteDecision FailoverCoordinator::ConsiderVote(const ClusterView& view, const Header& candidate,
                                               const FailoverAuthRequest& request,
                                               const ShardServed& served, Instant now) {
  const ShardId& shard = candidate.shard;
  if (!view.IsVoter(view.self().id)) return {VoteRefusal::kNotVoter, {}, {}};
  if (request.round > kLongestRound) return {VoteRefusal::kRoundTooLong, {}, {}};
  if (Abstaining()) return {VoteRefusal::kAbstaining, options_->RankUnit(), {}};

  const NodeView* node = view.Find(candidate.sender);
  const bool may_stand = node != nullptr && node->shard == shard && node->role == Role::kReplica &&
                         node->primary == request.primary;
  if (!may_stand) return {VoteRefusal::kUnknownCandidate, {}, {}};
  const NodeView* primary = view.Find(request.primary);
  // A voter that joined after the primary died may never have heard of which shard it was.
  if (primary == nullptr || (primary->shard != shard && !primary->shard.IsZero())) {
    return {VoteRefusal::kUnknownCandidate, {}, {}};
  }
  // What it agreed to as a primary is void when it follows another one.
  const bool consents = request.primary_consents && primary->role == Role::kPrimary;
  if (!consents && primary->health != Health::kFail) {
    return {VoteRefusal::kPrimaryNotFailed, {}, {}};
  }
  const absl::Duration serves = served.Longest(consents);
  if (serves > absl::ZeroDuration()) return {VoteRefusal::kPrimaryAnswers, serves, {}};
  if (request.epoch <= ledger_->LastEpoch(shard)) return {VoteRefusal::kOldEpoch, {}, {}};
  std::optional<NodeId> newer_owner;
  if (VoteRefusal refusal = CheckClaim(view, request, newer_owner); refusal != VoteRefusal::kNone) {
    return {refusal, {}, newer_owner};
  }
  if (auto wait = ledger_->BlockedFor(shard, candidate.sender, now)) {
    return {VoteRefusal::kRoundOpen, *wait, {}};
  }
  if (!candidate.progress.synced) return {VoteRefusal::kNeverSynced, {}, {}};
  if (KnowsFresherSibling(view, candidate, request)) {
    // Freshness is a preference: it must not block a shard for ever.
    auto [it, added] =
        freshness_refusals_.try_emplace(shard, FreshnessRefusal{request.primary, now});
    if (it->second.primary != request.primary) it->second = {request.primary, now};
    if (consents) it->second.kept_until = now + options_->ReportValidity();
    const absl::Duration patience = options_->RankUnit() * 4 + options_->RoundLength();
    if (now - it->second.first <= patience) {
      return {VoteRefusal::kFresherSibling, options_->RankUnit(), {}};
    }
  }
  freshness_refusals_.erase(shard);
  Vote(shard, request, candidate.sender, now);
  return {};
}

void FailoverCoordinator::OnWithdraw(const NodeId& candidate,
                                     const FailoverAuthWithdraw& withdraw) {
  ledger_->EndRound(withdraw.shard, withdraw.epoch, candidate);
}

}  // namespace clusterkit
