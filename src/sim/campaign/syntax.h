// What the lines of a fault script may say, so that a misspelt word is refused and not ignored.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_SYNTAX_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_SYNTAX_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/sim/cluster.h"

namespace clusterkit::sim {

// The nodes that the line `cluster ...` asks for. InvalidArgument, without the line.
absl::StatusOr<Topology> CheckClusterLine(const std::string& line);
// Checks a step without its time, in a cluster of these nodes. InvalidArgument, without the line.
absl::Status CheckStep(const std::string& line, const Topology& nodes);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_SYNTAX_H_
