#include "engine/serving.h"

#include <algorithm>
#include <vector>

namespace clusterkit {
namespace {

// A primary that comes back hears of its replacement in this time, if it was replaced.
constexpr absl::Duration kAfterRestart = absl::Seconds(2);

}  // namespace

Serving::Serving(const Options& options, const VoterSets& sets, bool restarted, Instant now)
    : options_(&options), sets_(&sets), started_(now), restarted_(restarted) {}

void Serving::OnVoterAnswered(const NodeId& voter, uint64_t counts, Instant sent) {
  if (sent < role_began_) return;
  auto [it, added] = answered_.try_emplace(voter, Answer{counts, sent});
  if (!added && sent >= it->second.sent) it->second = {counts, sent};
  majority_version_ = 0;
}

void Serving::Untrack(const NodeId& node) { answered_.erase(node); }

bool Serving::RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const {
  return std::all_of(answered_.begin(), answered_.end(),
                     [known](const auto& answer) { return known(answer.first); });
}

void Serving::CountOwnAnswer(bool counts) {
  if (own_answer_ != counts) majority_version_ = 0;
  own_answer_ = counts;
}

std::optional<Instant> Serving::AnsweredByMajority(const ClusterView& view, Instant now) {
  // The set of voters follows the view, but a moment later.
  if (majority_version_ != view.version() || majority_of_ != sets_->own()) {
    majority_version_ = view.version();
    majority_of_ = sets_->own();
    std::vector<VoterSets::Answer> answers;
    for (const auto& [voter, answer] : answered_) {
      if (view.IsVoter(voter)) answers.push_back({voter, answer.counts, answer.sent});
    }
    if (own_answer_ && view.IsVoter(view.self().id)) {
      // There at once, whenever it is.
      answers.push_back({view.self().id, sets_->own(), Instant::InfiniteFuture()});
    }
    majority_answered_ = sets_->MajoritySince(answers);
  }
  if (!majority_answered_) return std::nullopt;
  return std::min(*majority_answered_, now);
}

void Serving::Renew(const ClusterView& view, Instant now) {
  if (view.self().role != Role::kPrimary || view.self().slot_count == 0) return;
  if (view.data_missing() || HostStalled(now)) return;
  if (gave_way_ && MayBeReplaced(view)) return;
  gave_way_.reset();
  if (std::optional<Instant> sent = AnsweredByMajority(view, now)) {
    lease_->Extend(*sent + options_->ServeLease());
  }
}

bool Serving::Confirmed(const ClusterView& view, Instant now) {
  std::optional<Instant> sent = AnsweredByMajority(view, now);
  return sent && now - *sent < options_->ServeLease();
}

// Voters answer all at about the same time, so that no later answer is on its way. Half of a lease
// bears a network that stands still for a moment.
bool Serving::NeedsAnswers(const ClusterView& view, Instant now) const {
  if (view.self().role != Role::kPrimary || view.self().slot_count == 0) return false;
  if (view.data_missing()) return false;
  return lease_->until() - now < options_->ServeLease() / 2;
}

void Serving::Revoke() {
  lease_->Revoke();
  lease_ = std::make_shared<ServeLease>();
}

void Serving::BeginAnew(Instant now) {
  Revoke();
  answered_.clear();
  majority_version_ = 0;
  role_began_ = now;
}

void Serving::OnVotedForSuccessor(const NodeId& successor, Instant until) {
  gave_way_ = GaveWay{successor, until};
  Revoke();
}

// A successor that has failed may have taken safe writes before, and still have them. With other
// voters they know what to wait for. A lone voter waits until the successor is back or forgotten.
bool Serving::MayBeReplaced(const ClusterView& view) const {
  const NodeView* successor = view.Find(gave_way_->to);
  if (successor == nullptr) return false;
  const bool lone = view.voters().size() == 1;
  return successor->health != Health::kFail || (lone && options_->safe_writes);
}

bool Serving::MadeAnotherSuccessor(const ClusterView& view, const NodeId& candidate) const {
  if (!gave_way_ || gave_way_->to == candidate || view.voters().size() > 1) return false;
  return MayBeReplaced(view);
}

void Serving::OnSuccessorSpoke(const Header& header, Instant asked) {
  if (!gave_way_ || gave_way_->to != header.sender) return;
  const bool lost = header.role == Role::kReplica && !header.taking_over;
  if (lost && asked > gave_way_->until) gave_way_.reset();
}

void Serving::OnElected(Instant asked) {
  lease_->Extend(asked + std::min(options_->RoundLength(), options_->ServeLease()));
}

bool Serving::HostStalled(Instant now) const {
  if (silent_) return true;
  const absl::Duration limit = options_->HostStallTimeout();
  return host_alive_ && limit > absl::ZeroDuration() && now - *host_alive_ > limit;
}

void Serving::CountVoters(const ClusterView& view) {
  if (voters_version_ == view.version()) return;
  voters_version_ = view.version();
  reachable_ = 0;
  owner_failed_ = false;
  for (const NodeId& voter : view.voters()) {
    const Health health = view.Find(voter)->health;
    if (health == Health::kOnline) ++reachable_;
  }
  for (const NodeView* owner : view.slot_owners()) {
    if (owner->health == Health::kFail) owner_failed_ = true;
  }
}

bool Serving::Evaluate(const ClusterView& view, Instant now) {
  CountVoters(view);
  const bool primary = view.self().role == Role::kPrimary;
  ClusterState state = ClusterState::kOk;
  DownReason reason = DownReason::kNone;
  const bool uncovered = owner_failed_ || view.slots().AssignedCount() < kSlotCount;
  if (options_->require_full_coverage && uncovered) {
    state = ClusterState::kFail;
    reason = DownReason::kSlotUncovered;
  }
  if (reachable_ < view.Quorum()) {
    state = ClusterState::kFail;
    reason = DownReason::kMinority;
    minority_since_ = now;
  } else if (state == ClusterState::kOk && state_ == ClusterState::kFail && primary) {
    if (minority_since_ && now - *minority_since_ < options_->RejoinDelay()) {
      state = ClusterState::kFail;
      reason = DownReason::kMinority;
    } else if (restarted_ && now - started_ < kAfterRestart) {
      state = ClusterState::kFail;
      reason = DownReason::kStarting;
    }
  }
  const bool changed = state != state_ || reason != reason_;
  state_ = state;
  reason_ = reason;
  return changed;
}

}  // namespace clusterkit
