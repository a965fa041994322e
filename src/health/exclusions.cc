#include "health/exclusions.h"

#include <algorithm>
#include <functional>
#include <tuple>

namespace clusterkit::health {

std::vector<NodeId> ChooseExclusions(std::span<const Follower> followers, const Redundancy& needs) {
  std::vector<const Follower*> candidates;
  for (const Follower& follower : followers) {
    if (follower.leaving || follower.condition != Condition::kHealthy)
      candidates.push_back(&follower);
  }
  std::ranges::stable_sort(candidates, std::greater(), [](const Follower* one) {
    return std::tuple(one->condition >= Condition::kStalled, one->leaving, one->condition);
  });
  const auto is_remote = [&](const Follower& one) {
    return !one.zone.empty() && !needs.zone.empty() && one.zone != needs.zone;
  };
  auto copies = 1 + std::ranges::count_if(followers, &Follower::linked);
  auto remote = std::ranges::count_if(
      followers, [&](const Follower& one) { return one.linked && is_remote(one); });

  std::vector<NodeId> excluded;
  for (const Follower* one : candidates) {
    const bool sound = !one->leaving && one->condition <= Condition::kFar;
    const bool last_remote = is_remote(*one) && remote == 1;
    const bool needed = copies <= needs.min_copies || (last_remote && needs.min_zones > 1);
    if (one->linked && (needed || (sound && (copies <= 2 || last_remote || one->preferred))))
      continue;
    excluded.push_back(one->id);
    copies -= one->linked ? 1 : 0;
    remote -= one->linked && is_remote(*one) ? 1 : 0;
  }
  return excluded;
}

}  // namespace clusterkit::health
