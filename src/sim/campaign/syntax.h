// What the lines of a fault script may say, so that a misspelt word is refused and not ignored.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_SYNTAX_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_SYNTAX_H_

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

// The nodes that the line `cluster ...` asks for. InvalidArgument, without the line.
absl::StatusOr<Topology> CheckClusterLine(const std::string& line);
// Checks a step without its time, in a cluster of these nodes. InvalidArgument, without the line.
absl::Status CheckStep(const std::string& line, const Topology& nodes);

// The same against a form of the caller's; syntax.cc explains forms. With `node_options` the keys
// of ApplyOptions are allowed, too.
absl::Status CheckForm(const Command& command, const std::string& form, bool node_options = false);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_SYNTAX_H_
