// The deprecated functions of FailoverCoordinator, in terms of the present ones.

#include <algorithm>
#include <limits>
#include <utility>

#include "clusterkit/failover_coordinator.h"

namespace clusterkit {
namespace {

// These callers say only whether the primary answers, not for how long it may still serve.
ShardServed ServedIf(bool primary_answers, const Options& options) {
  return {primary_answers ? options.RankUnit() : absl::ZeroDuration(), absl::ZeroDuration()};
}

}  // namespace

FailoverCoordinator::FailoverCoordinator(const Options& options,
                                         std::optional<VoteLedgerState> ledger)
    : FailoverCoordinator(options, std::move(ledger), std::make_shared<VoterSets>()) {}

// The time is not known here. OnView begins the wait for rounds from before a restart.
FailoverCoordinator::FailoverCoordinator(const Options& options,
                                         std::optional<VoteLedgerState> ledger,
                                         std::shared_ptr<VoterSets> sets)
    : FailoverCoordinator(options, *sets, std::move(ledger), Instant::InfinitePast()) {
  first_release_.sets = std::move(sets);
  ledger_.SetSettled(admission_.memory().admitted);
}

void FailoverCoordinator::OnOwnStatus(const ReplicationStatus& status, Instant now) {
  OnOwnProgress(status.progress, now - status.since_last_io);
}

std::vector<ElectionStep> FailoverCoordinator::AdvanceWith(const OwnVote& own,
                                                           const ClusterView& view,
                                                           Epoch current_epoch, Instant now,
                                                           Rng& rng) {
  first_release_.confirmed = own.confirmed;
  std::vector<ElectionStep> steps =
      Advance(view, current_epoch, now, rng, ServedIf(own.primary_answers, *options_));
  first_release_.confirmed = true;
  return steps;
}

// The request holds whatever the primary's epoch, and for any copy that has data.
void FailoverCoordinator::OnStandRequest(const NodeId& primary, Instant now) {
  OnStandRequest(primary, Epoch{std::numeric_limits<uint64_t>::max()},
                 Progress{Epoch{}, 0, /*synced=*/true}, now);
}

void FailoverCoordinator::OnCommand(const NodeId& primary, bool agreed, Instant until) {
  OnCommand(primary, agreed, /*anyway=*/false, until);
}

bool FailoverCoordinator::OnAck(const NodeId& voter, const FailoverAuthAck& ack, Instant now) {
  return OnAck(voter, /*counts=*/0, ack, now);
}

void FailoverCoordinator::OnView(const ClusterView& view, Instant now) {
  FirstRelease& first = first_release_;
  if (first.sets != nullptr) first.sets->Follow(view);
  for (const NodeView* owner : view.slot_owners()) {
    first.current_epoch = std::max(first.current_epoch, owner->config_epoch);
  }
  const bool admitted = OnView(view, first.current_epoch, now);
  const bool voter = view.IsVoter(view.self().id);
  const bool takes_place = first.replaced_votes_for && (admitted || Abstaining());
  if (!voter) {
    first.waits_until = Instant::InfinitePast();
  } else if (!first.voter || takes_place) {
    first.waits_until =
        now + first.replaced_votes_for.value_or(absl::ZeroDuration()) + SurelyOver(kLongestRound);
    first.asked = false;
  }
  first.voter = voter;
  first.unsaved = voter && (first.unsaved || admitted);
  first.replaced_votes_for.reset();
  ledger_.SetSettled(admission_.memory().admitted && !first.unsaved);
}

void FailoverCoordinator::OnPromoted(const NodeId& replaced, bool gone) {
  OnPromoted({.replaced = replaced, .elected = !gone, .was_admitted = false});
  first_release_.replaced_votes_for =
      gone ? absl::ZeroDuration() : SurelyOver(options_->ServeLease());
}

bool FailoverCoordinator::OnVoterAnswered(const ClusterView& view, const Header& voter,
                                          bool confirms, Instant sent, Epoch current_epoch,
                                          Instant /*now*/) {
  FirstRelease& first = first_release_;
  first.current_epoch = std::max(first.current_epoch, current_epoch);
  if (sent < first.waits_until) return false;  // The voter may have voted since it answered.
  Heartbeat pong;
  pong.withholds_lease = !confirms;
  const bool admitted = OnVoterAnswered(view, voter, pong, sent, current_epoch);
  if (!std::exchange(first.unsaved, false) && !admitted) return false;
  ledger_.RaiseFloor(current_epoch);
  ledger_.SetSettled(true);
  return true;
}

bool FailoverCoordinator::WantsAnswers(Instant now) {
  if (!first_release_.voter || now < first_release_.waits_until) return false;
  return !std::exchange(first_release_.asked, true);
}

VoteDecision FailoverCoordinator::ConsiderVote(const ClusterView& view, const Header& candidate,
                                               const FailoverAuthRequest& request,
                                               bool primary_answers, bool confirmed, Instant now) {
  first_release_.confirmed = confirmed;
  const VoteDecision decision =
      ConsiderVote(view, candidate, request, ServedIf(primary_answers, *options_), now);
  first_release_.confirmed = true;
  return decision;
}

std::optional<absl::Duration> FailoverCoordinator::AbstainsFor(Instant now) const {
  if (now < first_release_.waits_until) return first_release_.waits_until - now;
  if (MustHearVoters()) return options_->RankUnit();
  return std::nullopt;
}

std::optional<VoteDecision> FailoverCoordinator::FirstReleaseRefusal(Instant now) const {
  const Instant until = first_release_.waits_until;
  if (now < until) return {{VoteRefusal::kAbstaining, until - now, {}}};
  if (first_release_.confirmed || MustHearVoters()) return std::nullopt;
  return {{VoteRefusal::kNotConfirmed, options_->RankUnit(), {}}};
}

}  // namespace clusterkit
