#include "membership/serving.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

// A primary that comes back hears of its replacement in this time, if it was replaced.
constexpr absl::Duration kAfterRestart = absl::Seconds(2);

}  // namespace

Serving::Serving(const Options& options, bool restarted, Instant now)
    : options_(&options), started_(now), restarted_(restarted) {}

// A member of a group shows by its lease that it is fit to get slots.
bool Serving::WantsLease(const ClusterView& view) const {
  return !hosts_replicas_ && view.self().role == Role::kPrimary &&
         (view.self().slot_count > 0 || (options_->group && view.record() != nullptr));
}

bool Serving::MayServe(const ClusterView& view, Instant now) const {
  if (!WantsLease(view)) return false;
  return !view.data_missing() && !HostStalled(now);
}

// Voters answer all at about the same time, so that no later answer is on its way. Half of a lease
// bears a network that stands still for a moment. A member of a group asks much earlier, because
// all its work stops with its lease: it then outlasts a pause of three quarters of a lease.
bool Serving::NeedsAnswers(const ClusterView& view, Instant now) const {
  if (!WantsLease(view)) return false;
  if (view.data_missing()) return false;
  if (options_->group) return lease_->until() - now < options_->ServeLease() * 9 / 10;
  return lease_->until() - now < options_->ServeLease() / 2;
}

void Serving::Extend(const ServeLease::Ends& ends) {
  lease_->ExtendEach(ends);
  if (grant_lease_ != nullptr) grant_lease_->ExtendEach(ends);
}

void Serving::Revoke() {
  OnSlotsLost();
  if (grant_lease_ != nullptr)
    std::exchange(grant_lease_, std::make_shared<ServeLease>())->Revoke();
}

void Serving::OnSlotsLost() { std::exchange(lease_, std::make_shared<ServeLease>())->Revoke(); }

void Serving::OnElected(Instant asked) {
  lease_->Extend(asked + std::min(options_->RoundLength(), options_->ServeLease()));
}

bool Serving::HostStalled(Instant now) const {
  if (silent_) return true;
  const absl::Duration limit = options_->HostStallTimeout();
  return host_alive_ && limit > absl::ZeroDuration() && now - *host_alive_ > limit;
}

bool Serving::Evaluate(const ClusterView& view, Instant now) {
  const bool primary = view.self().role == Role::kPrimary;
  ClusterState state = ClusterState::kOk;
  DownReason reason = DownReason::kNone;
  const bool uncovered = view.failed_owner_count() > 0 || view.slots().AssignedCount() < kSlotCount;
  if (options_->require_full_coverage && uncovered) {
    state = ClusterState::kFail;
    reason = DownReason::kSlotUncovered;
  }
  if (std::cmp_less(view.online_voter_count(), view.Quorum())) {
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
