// For which replicas the writes of a shard should not wait.

#ifndef CLUSTERKIT_HEALTH_EXCLUSIONS_H_
#define CLUSTERKIT_HEALTH_EXCLUSIONS_H_

#include <span>
#include <string_view>
#include <vector>

#include "clusterkit/types.h"
#include "health/condition.h"

namespace clusterkit::health {

struct Follower {
  NodeId id;
  Condition condition = Condition::kHealthy;
  std::string_view zone = {};  // Empty: not known.
  bool linked = true;          // The replica confirms entries, and so could be in the set.
  bool leaving = false;        // Placement is removing the replica.
  bool preferred = false;      // The replica should lead instead of the primary.
};

struct Redundancy {
  std::string_view zone = {};  // Of the primary.
  int min_copies = 2;
  int min_zones = 1;
};

// Returns the replicas that are to leave the in-sync set: the worst first, for as long as enough
// others remain. A replica that is merely late or far also stays if it is the second copy, the only
// copy in a second zone, or the preferred successor. CopySets makes the change safe.
std::vector<NodeId> ChooseExclusions(std::span<const Follower> followers, const Redundancy& needs);

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_EXCLUSIONS_H_
