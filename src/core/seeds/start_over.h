// A node that holds no promise gives its cluster up, and looks for one by its seeds again.

#ifndef CLUSTERKIT_SRC_CORE_SEEDS_START_OVER_H_
#define CLUSTERKIT_SRC_CORE_SEEDS_START_OVER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "core/platform.h"
#include "model/group.h"

namespace clusterkit::record {

struct FreshStart {
  std::string why;  // For the log.
  std::optional<Heritage> heritage = {};
  uint64_t shunned = 0;  // The cluster to which the node is not to return at once. Zero: none.
};

// Forgets all peers, and ends all grants. The node of a group also takes a new id. To its former
// peers it then is a worker that has restarted without its disk, for which they need no further
// rule. Call it between two messages.
void StartOver(const Platform& platform, const FreshStart& start);

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_SEEDS_START_OVER_H_
