// The voter's side of FailoverCoordinator. The candidate's is candidate.cc.

#include "bare_node/gossip/vote_ledger.h"
#include "bare_node/gossip/voter_admission.h"
#include "base/successor_rank.h"
#include "clusterkit/failover_coordinator.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

VoteLedgerState OrNone(const std::optional<VoteLedgerState>& ledger) {
  return ledger.value_or(VoteLedgerState());
}

// Shards that fail together ask for different epochs, so that they do not compete for one. The
// others may only be suspected yet: agreement reaches the replicas of each shard first.
uint64_t IndexAmongFailedShards(const ClusterView& view, const ShardId& shard) {
  absl::btree_set<ShardId> failed;
  for (const NodeView* owner : view.slot_owners()) {
    if (owner->health != Health::kOnline) failed.insert(owner->shard);
  }
  return static_cast<uint64_t>(std::distance(failed.begin(), failed.lower_bound(shard)));
}

std::vector<const NodeView*> SiblingsThatMayStand(const ClusterView& view) {
  std::vector<const NodeView*> siblings;
  for (const NodeView* node : view.shard_nodes()) {
    if (node->role != Role::kReplica || node->shard != view.self().shard) continue;
    if (node->id == view.self().id || node->health != Health::kOnline || node->no_failover)
      continue;
    siblings.push_back(node);
  }
  return siblings;
}

// The order in which replicas stand: data first, then what the operator wishes, then the ids.
bool Precedes(const NodeView& sibling, const Progress& theirs, const NodeView& self,
              const Progress& mine) {
  return SuccessorRank::Of(theirs, sibling.replica_priority, sibling.id)
      .Precedes(SuccessorRank::Of(mine, self.replica_priority, self.id));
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

void FailoverCoordinator::OnOwnProgress(const Progress& progress, Instant current_at) {
  own_ = progress;
  own_current_at_ = current_at;
}

void FailoverCoordinator::OnProgress(const NodeId& node, const Progress& progress,
                                     std::optional<NodeId> final_for) {
  Sibling& sibling = siblings_[node];
  if (final_for.has_value()) {
    sibling.final_for = final_for;
  } else if (sibling.final_for) {
    // Said before the final word, but on the other link.
    if (progress.synced && Progress::Compare(progress, sibling.progress) <= 0) return;
    sibling.final_for.reset();
  }
  sibling.progress = progress;
}

void FailoverCoordinator::Untrack(const NodeId& node) {
  for (const VoteRecord& vote : ledger_->OpenRounds(Instant::InfinitePast()))
    ledger_->EndRound(vote.shard, vote.epoch, node);
  siblings_.erase(node);
}

bool FailoverCoordinator::RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const {
  return std::all_of(siblings_.begin(), siblings_.end(),
                     [known](const auto& sibling) { return known(sibling.first); });
}

bool FailoverCoordinator::HasConsent(const NodeId& primary, Instant now) const {
  return consent_.has_value() && consent_->primary == primary && now < consent_->until;
}

void FailoverCoordinator::OnStandRequest(const NodeId& primary, Epoch epoch, const Progress& left,
                                         Instant now) {
  if (HasConsent(primary, now) && consent_->commanded) return;
  consent_ = Consent{primary, now + options_->ReportValidity()};
  consent_->left = left;
  consent_->epoch = epoch;
}

void FailoverCoordinator::ForgetStandRequest() {
  if (!Commanded()) consent_.reset();
}

void FailoverCoordinator::OnCommand(const NodeId& primary, bool agreed, Instant until) {
  consent_ = Consent{primary, until, /*commanded=*/true, agreed};
  refused_ = 0;
  // What was waited for until now has no more to do with it; an open round may go on.
  if (!std::holds_alternative<Campaigning>(state_)) state_ = Idle{};
}

void FailoverCoordinator::ForgetCommand() {
  if (Commanded()) consent_.reset();
}

// A primary that asks us and has an old copy would serve that one instead: we lose less.
bool FailoverCoordinator::DataIsOld(const NodeId& primary, Instant now) const {
  if (now - own_current_at_ <= options_->ReplicaValidity()) return false;
  if (!HasConsent(primary, now)) return true;
  return !consent_->commanded &&
         !(consent_->left.synced && Progress::Compare(own_, consent_->left) > 0);
}

Ineligible FailoverCoordinator::Eligibility(const NodeView& primary, bool consent,
                                            Instant now) const {
  if (options_->no_failover && !(consent && Commanded())) return Ineligible::kNoFailover;
  if (primary.slot_count == 0) return Ineligible::kPrimaryHasNoSlots;
  if (!own_.synced) return Ineligible::kNeverSynced;
  return DataIsOld(primary.id, now) ? Ineligible::kDataTooOld : Ineligible::kNone;
}

int FailoverCoordinator::Rank(const ClusterView& view) const {
  int rank = 0;
  for (const NodeView* sibling : SiblingsThatMayStand(view)) {
    auto it = siblings_.find(sibling->id);
    if (it == siblings_.end() || !it->second.progress.synced) continue;
    if (Precedes(*sibling, it->second.progress, view.self(), own_)) ++rank;
  }
  return rank;
}

bool FailoverCoordinator::EverybodyFresherIsExcluded(const ClusterView& view) const {
  const NodeId& primary = *view.self().primary;
  for (const NodeView* sibling : SiblingsThatMayStand(view)) {
    auto it = siblings_.find(sibling->id);
    if (it == siblings_.end()) return false;
    if (!it->second.progress.synced) continue;
    if (it->second.final_for != primary) return false;
    if (Precedes(*sibling, it->second.progress, view.self(), own_)) return false;
  }
  return true;
}

Instant FailoverCoordinator::StandsAt(const ClusterView& view, const Waiting& waiting) const {
  if (Commanded() || EverybodyFresherIsExcluded(view)) return waiting.since;
  return waiting.since + options_->StandApart() * Rank(view) + waiting.jitter;
}

void FailoverCoordinator::Stop(ElectionEnded::How how, const ClusterView& view,
                               std::vector<ElectionStep>& steps) {
  if (const auto* round = std::get_if<Campaigning>(&state_)) {
    steps.push_back(
        WithdrawElection{round->epoch, how, static_cast<int>(round->votes.size()), view.Quorum()});
  }
  state_ = Idle{};
}

std::vector<ElectionStep> FailoverCoordinator::Resign(const ClusterView& view) {
  std::vector<ElectionStep> steps;
  Stop(ElectionEnded::How::kOvertaken, view, steps);
  return steps;
}

std::vector<ElectionStep> FailoverCoordinator::Advance(const ClusterView& view, Epoch current_epoch,
                                                       Instant now, Rng& rng,
                                                       const ShardServed& served) {
  std::vector<ElectionStep> steps;
  const NodeView& self = view.self();
  const NodeView* primary =
      self.role == Role::kReplica && self.primary ? view.Find(*self.primary) : nullptr;
  const auto* round = std::get_if<Campaigning>(&state_);
  // The primary may have raised its config epoch meanwhile: then this round cannot take its slots.
  const bool too_late =
      round != nullptr && primary != nullptr && primary->config_epoch >= round->epoch;
  if (primary == nullptr || too_late || (round != nullptr && round->primary != primary->id)) {
    Stop(ElectionEnded::How::kOvertaken, view, steps);
    round = nullptr;
    if (primary == nullptr) return steps;
  }
  if (primary->health == Health::kFail && consent_ && consent_->agreed) {
    // It will not keep its word; and who voted by it did not look whether it is gone. Begin anew.
    consent_.reset();
    if (round != nullptr && round->agreed) Stop(ElectionEnded::How::kOvertaken, view, steps);
  }
  // It was replaced since, and elected again: it has the data now.
  if (!Commanded() && consent_ && primary->config_epoch > consent_->epoch) consent_.reset();
  const bool consent = HasConsent(primary->id, now);
  if (primary->health != Health::kFail && !consent) {
    Stop(ElectionEnded::How::kPrimaryBack, view, steps);
    timeouts_ = refused_ = 0;
    last_ineligible_ = Ineligible::kNone;
    return steps;
  }
  if (Ineligible reason = Eligibility(*primary, consent, now); reason != Ineligible::kNone) {
    Stop(ElectionEnded::How::kOvertaken, view, steps);
    if (reason != last_ineligible_) steps.push_back(ReportIneligible{reason});
    last_ineligible_ = reason;
    return steps;
  }
  last_ineligible_ = Ineligible::kNone;
  const ElectionStarted::Cause cause = !consent      ? ElectionStarted::Cause::kPrimaryFailed
                                       : Commanded() ? ElectionStarted::Cause::kCommand
                                                     : ElectionStarted::Cause::kDataLost;

  if (std::holds_alternative<Idle>(state_)) {
    const absl::Duration least = options_->StandAfter();
    Waiting waiting{now, rng.Between(least, least + std::max(options_->RankUnit(), least)), now};
    steps.push_back(ScheduleElection{StandsAt(view, waiting) - now, Rank(view)});
    state_ = waiting;
  }
  if (auto* waiting = std::get_if<Waiting>(&state_)) {
    waiting->stands_at = StandsAt(view, *waiting);
    if (now >= waiting->stands_at) {
      Stand(view, *primary, cause, current_epoch, now, served, steps);
    }
  } else if (const auto* resting = std::get_if<Resting>(&state_)) {
    if (now >= resting->until) {
      Stand(view, *primary, cause, current_epoch, now, served, steps);
    }
  }
  Count(view, now, rng, steps);
  return steps;
}

void FailoverCoordinator::Stand(const ClusterView& view, const NodeView& primary,
                                ElectionStarted::Cause cause, Epoch current_epoch, Instant now,
                                const ShardServed& served, std::vector<ElectionStep>& steps) {
  const ShardId& shard = view.self().shard;
  const Epoch known = std::max(current_epoch, ledger_->LastEpoch(shard));
  const uint64_t spread = IndexAmongFailedShards(view, shard);
  Epoch epoch{known.value + 1 + spread};
  // Slow disks make slow votes: a round that was too short is not repeated at the same length.
  const absl::Duration round =
      std::min(options_->RoundLength() * (1 << std::min(timeouts_, 4)), kLongestRound);
  StartElection start;
  start.request.epoch = epoch;
  start.request.primary = primary.id;
  start.request.claim_epoch = primary.config_epoch;
  start.request.slots = view.slots().SlotsOf(primary.id);
  start.request.round = round;
  const bool commanded = cause == ElectionStarted::Cause::kCommand;
  start.request.primary_consents = cause != ElectionStarted::Cause::kPrimaryFailed;
  start.request.agreed = commanded && consent_->agreed;
  start.needed = view.Quorum();
  start.cause = cause;
  Campaigning campaign;
  campaign.epoch = epoch;
  campaign.primary = primary.id;
  campaign.started_at = now;
  campaign.ends_at = now + round;
  campaign.agreed = start.request.agreed;
  state_ = std::move(campaign);
  if (view.IsVoter(view.self().id)) {
    start.own_vote = VoteForSelf(view, start.request, served, now);
  }
  steps.push_back(std::move(start));
}

// A candidate that is a voter is asked like any other, but for the order among siblings, which it
// has kept before it stood.
VoteRefusal FailoverCoordinator::VoteForSelf(const ClusterView& view,
                                             const FailoverAuthRequest& request,
                                             const ShardServed& served, Instant now) {
  auto& round = std::get<Campaigning>(state_);
  const NodeId& self = view.self().id;
  const auto refuse = [&](VoteRefusal reason, absl::Duration retry_after) {
    round.refusals.emplace(self, retry_after);
    return reason;
  };
  if (Abstaining()) return refuse(VoteRefusal::kAbstaining, options_->RankUnit());
  const absl::Duration serves = served.Longest(request.primary_consents);
  if (serves > absl::ZeroDuration()) return refuse(VoteRefusal::kPrimaryAnswers, serves);
  if (auto wait = ledger_->BlockedFor(view.self().shard, self, now)) {
    return refuse(VoteRefusal::kRoundOpen, *wait);
  }
  Vote(view.self().shard, request, self, now);
  round.votes.emplace(self, sets_->own());
  return VoteRefusal::kNone;
}

bool FailoverCoordinator::OnAck(const NodeId& voter, uint64_t counts, const FailoverAuthAck& ack,
                                Instant now) {
  auto* round = std::get_if<Campaigning>(&state_);
  if (round == nullptr || round->epoch != ack.epoch || now >= round->ends_at) return false;
  return round->votes.emplace(voter, counts).second;
}

void FailoverCoordinator::OnCounts(const NodeId& voter, uint64_t counts) {
  auto* round = std::get_if<Campaigning>(&state_);
  if (round == nullptr || !sets_->Knows(counts)) return;
  const auto vote = round->votes.find(voter);
  if (vote == round->votes.end()) return;
  // With fewer voters there are smaller majorities. A vote from before the voter knew that does
  // not count for these.
  if (sets_->CountOf(counts) < sets_->CountOf(vote->second)) {
    round->votes.erase(vote);
  } else {
    vote->second = counts;
  }
}

bool FailoverCoordinator::OnRefusal(const NodeId& voter, const FailoverAuthRefusal& refusal,
                                    Instant now) {
  auto* round = std::get_if<Campaigning>(&state_);
  if (round == nullptr || round->epoch != refusal.epoch || now >= round->ends_at) return false;
  return round->refusals.emplace(voter, refusal.retry_after).second;
}

void FailoverCoordinator::Count(const ClusterView& view, Instant now, Rng& rng,
                                std::vector<ElectionStep>& steps) {
  auto* round = std::get_if<Campaigning>(&state_);
  if (round == nullptr) return;
  // With few votes and no refusal, only time can end the round.
  const bool few = round->votes.size() <= sets_->own_voters().size() / 2;
  if (few && round->refusals.empty() && now < round->ends_at) return;
  int possible = 0;
  std::vector<VoterSets::Answer> votes;
  bool refused = round->agreed && round->refusals.contains(round->primary);
  const bool broken_agreement = refused;
  for (const NodeId& voter : view.voters()) {
    if (const auto vote = round->votes.find(voter); vote != round->votes.end()) {
      votes.push_back({voter, vote->second, now});
    } else if (round->refusals.contains(voter)) {
      refused = true;
    } else if (view.Find(voter)->health != Health::kFail) {
      ++possible;
    }
  }
  const int needed = view.Quorum();
  const int counted = static_cast<int>(votes.size());
  const bool agreed = !round->agreed || round->votes.contains(round->primary);
  if (now < round->ends_at && agreed && sets_->MajoritySince(votes)) {
    steps.push_back(Promote{round->epoch, round->primary, counted, needed, round->started_at});
    state_ = Idle{};
    timeouts_ = refused_ = 0;
    consent_.reset();
    return;
  }
  // Failed voters will hardly answer in this round. Without any refusal that is no reason to end
  // it early: nobody said when to try again.
  const bool hopeless = broken_agreement || (refused && counted + possible < needed);
  if (now < round->ends_at && !hopeless) return;
  steps.push_back(WithdrawElection{
      round->epoch, hopeless ? ElectionEnded::How::kRefused : ElectionEnded::How::kTimeout, counted,
      needed});
  refused_ = hopeless ? std::min(refused_ + 1, 9) : 0;
  absl::Duration rest = RestFor(*round, rng);
  if (!hopeless) {
    ++timeouts_;
    // Too few voters can be reached from here. Those that can were bound to this round all the
    // time, and must not be bound to the next one before a sibling has had its turn.
    const absl::Duration length = round->ends_at - round->started_at;
    if (!SiblingsThatMayStand(view).empty()) rest += rng.Between(length, length * 3);
  }
  state_ = Resting{now + rest};
}

// One to three rank units; longer if the voters said that they could not vote earlier. The first
// tries are quick, for voters may not have heard of the failure yet. But each try is saved to the
// disks of all voters, so what is refused again and again is tried less often.
absl::Duration FailoverCoordinator::RestFor(const Campaigning& round, Rng& rng) const {
  const int patience = 1 << std::max(refused_ - 6, 0);
  absl::Duration rest = rng.Between(options_->RankUnit(), options_->RankUnit() * 3) * patience;
  if (!round.votes.empty()) rest = std::max(rest, options_->ElectionRest());
  absl::Duration hint = absl::InfiniteDuration();
  for (const auto& [voter, retry_after] : round.refusals) {
    if (retry_after > absl::ZeroDuration()) hint = std::min(hint, retry_after);
  }
  if (hint < absl::InfiniteDuration()) rest = std::max(rest, std::min(hint, kLongestRound));
  return rest;
}

std::optional<Instant> FailoverCoordinator::RoundStartedAt() const {
  const auto* round = std::get_if<Campaigning>(&state_);
  if (round == nullptr) return std::nullopt;
  return round->started_at;
}

Instant FailoverCoordinator::NextDeadline() const {
  if (const auto* round = std::get_if<Campaigning>(&state_)) return round->ends_at;
  if (const auto* resting = std::get_if<Resting>(&state_)) return resting->until;
  if (const auto* waiting = std::get_if<Waiting>(&state_)) return waiting->stands_at;
  return Instant::InfiniteFuture();
}

}  // namespace clusterkit
