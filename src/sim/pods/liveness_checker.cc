#include "sim/pods/liveness_checker.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "metadata/control_message.h"

namespace clusterkit::sim {
namespace {

std::optional<metadata::Raft::State> ConsensusOnDisk(const Pod& pod) {
  const std::optional<metadata::Saved> saved = pod.Saved();
  return saved && saved->admitted ? saved->raft : std::nullopt;
}

}  // namespace

void LivenessChecker::OnDeath(const Pod& pod) {
  if (pod.started_at != Instant::InfinitePast()) dead_.insert(&pod);
}

void LivenessChecker::ExcuseNoMore() { stopped_ = excuses_ = false; }

// Pods that were told to leave take their share of the group's strength with them.
int LivenessChecker::DeathsToSurvive() const {
  constexpr int64_t kMostVoters = 5;
  const int64_t kept = std::ranges::count_if(steady_, std::not_fn(&Pod::terminating));
  return static_cast<int>(std::max<int64_t>(std::min(kept, kMostVoters) - 1, 0) / 2);
}

bool LivenessChecker::AreAllStranded() const {
  std::vector<metadata::Raft::State> members;
  for (const Pod* pod : world_.Living(app_)) {
    if (auto state = ConsensusOnDisk(*pod)) members.push_back(*std::move(state));
  }
  const auto lives = [&](const metadata::MemberId& id) {
    return std::ranges::contains(members, id, &metadata::Raft::State::self);
  };
  const auto is_backed = [&](const metadata::Raft::State& member) {
    return member.accepted->voters.IsQuorum(lives) && member.committed->voters.IsQuorum(lives);
  };
  return !members.empty() && std::ranges::none_of(members, is_backed);
}

bool LivenessChecker::ExcuseStop() {
  if (!excuses_ || !AreAllStranded() || too_frail_ || std::ssize(dead_) <= DeathsToSurvive())
    return false;
  world_.Trace("", "# the group has stopped, because a majority of its voters has died");
  world_.Excuse("a majority of the voters died");
  stopped_ = true;
  return true;
}

void LivenessChecker::Probe(Instant calm_since) {
  const Instant now = world_.now();
  const std::vector<Pod*>& pods = world_.Living(app_);
  const auto is_ready = [this](const Pod* pod) { return shares_.IsReady(*pod); };
  if (owners_.unowned() > 0 || !std::ranges::all_of(pods, is_ready)) unsteady_at_ = now;
  if (now - std::max(unsteady_at_, world_.CalmSince(app_)) >= kSteady) {
    steady_ = {pods.begin(), pods.end()};
    dead_.clear();
  }
  if (std::exchange(counted_, pods) != pods) {
    too_frail_ = AreAllStranded() && (too_frail_ || std::ssize(dead_) <= DeathsToSurvive());
  }
  const PodSetup& setup = world_.setup();
  const bool enough = std::ssize(pods) >= std::max(1, setup.arbiter ? 1 : setup.expect);
  const absl::Duration waited = std::exchange(waited_, absl::ZeroDuration());
  if (owners_.unowned() == 0) {
    owned_at_ = now;
    world_.result().healed_after = std::max(world_.result().healed_after, waited);
  }
  if (owners_.unowned() == 0 || !enough || now <= calm_since) stopped_ = false;
  if (owners_.unowned() == 0 || !enough || stopped_) return;
  waited_ = now - std::max(calm_since, owned_at_);
  // A slot that moves in good order has no owner for a moment.
  if (now - calm_since <= kBound || waited_ < absl::Seconds(1)) return;
  if (ExcuseStop()) return;
  const bool stranded = AreAllStranded();
  world_.Break(
      "slots-are-owned",
      absl::StrCat(
          owners_.unowned(), " slots of ", pods.front()->name, "'s application have no owner ",
          absl::FormatDuration(kBound), " after the last fault",
          stranded ? absl::StrCat("; most voters are gone, after ", dead_.size(), " deaths of pods")
                   : ""));
}

}  // namespace clusterkit::sim
