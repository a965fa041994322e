// When the controller of a group waits before it takes slots from members for a newcomer.

#ifndef CLUSTERKIT_SRC_ENGINE_GROUP_ROLLOUT_WATCH_H_
#define CLUSTERKIT_SRC_ENGINE_GROUP_ROLLOUT_WATCH_H_

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "engine/group/shares.h"

namespace clusterkit::record {

// In a rollout, the next member leaves soon after a newcomer is ready. If the newcomer has no slots
// by then, it gets those of the leaver whole, and they move once instead of by way of the others.
// Only a planned departure shows that a rollout may be under way. So a group that merely grows, or
// replaces a dead member, shares its slots at once. Slots without an owner never wait.
class RolloutWatch {
 public:
  // These are multiples of node_timeout.
  static constexpr int kRollout = 120;     // A departure counts for so long: pods may start slowly.
  static constexpr int kQuiet = 2;         // The wait after each change in the number of takers.
  static constexpr int kLongestWait = 12;  // Of members without slots, however often that changes.

  // This node has just become the controller, and does not know since when members wait.
  void Restart(Instant now) { changed_at_ = served_at_ = now; }
  void NoteDeparture(Instant now) { departed_at_ = changed_at_ = now; }
  void NoteTakers(const std::vector<Share>& takers, Instant now) {
    if (std::exchange(takers_, takers.size()) != takers.size()) changed_at_ = now;
    if (std::ranges::none_of(takers, [](const Share& share) { return share.slots.Empty(); }))
      served_at_ = now;
  }

  bool Defers(absl::Duration node_timeout, Instant now) const {
    return now - departed_at_ < kRollout * node_timeout &&
           now - changed_at_ < kQuiet * node_timeout &&
           now - served_at_ < kLongestWait * node_timeout;
  }

 private:
  size_t takers_ = 0;
  Instant departed_at_ = Instant::InfinitePast(), changed_at_ = departed_at_;
  Instant served_at_ = departed_at_;  // When each taker last had slots.
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_GROUP_ROLLOUT_WATCH_H_
