// Whether a majority of the voters is alive, as far as a primary without a lease can tell.

#ifndef CLUSTERKIT_SRC_ENGINE_HEALTH_VOTERS_THERE_H_
#define CLUSTERKIT_SRC_ENGINE_HEALTH_VOTERS_THERE_H_

#include <optional>
#include <span>

#include "absl/time/time.h"

namespace clusterkit::health {

// What the bus knows of one voter. This node's own suspicion is left out, because a node that
// cannot dial suspects voters that still reach it.
struct VoterContact {
  bool self = false;
  bool linked = false;                                   // A link with the voter is open.
  std::optional<absl::Duration> silence = std::nullopt;  // See NodeStatus::silence.
  bool reported = false;  // Another voter misses this one, or a majority has declared it failed.
};

// Whether at least `quorum` of the voters seem alive. A primary steps down for a lack of leases
// only then, because a successor needs a majority of votes.
bool VotersAreThere(std::span<const VoterContact> voters, int quorum, absl::Duration node_timeout);

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_SRC_ENGINE_HEALTH_VOTERS_THERE_H_
