// A node that holds no promise gives its cluster up, and looks for one by its seeds again.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_START_OVER_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_START_OVER_H_

#include <cstdint>
#include <optional>
#include <string>

#include "membership/parts.h"
#include "metadata/group_content.h"

namespace clusterkit::metadata {

struct FreshStart {
  std::string why;  // For the log.
  std::optional<CarryOver> carry_over = {};
  uint64_t shunned = 0;  // The cluster to which the node is not to return at once. Zero: none.
};

// Forgets all peers, and ends all grants. The node of a group also takes a new id. To its former
// peers it then is a worker that has restarted without its disk, for which they need no further
// rule. Call it between two messages.
void StartOver(const Parts& parts, const FreshStart& start);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_START_OVER_H_
