// Whether a deployment has come together again. Each check returns what is wrong in words, or an
// empty text. The machines that do not run count as gone.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_REST_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_REST_H_

#include <string>
#include <vector>

#include "sim/servers/deployment.h"

namespace clusterkit::sim {

// All nodes are ready members, and each copy at a machine that runs is in sync.
std::string WhyNotWhole(Deployment& all);

// Beyond that, placement has reached its goals.
std::string WhyNotAtRest(Deployment& all);

// The in-sync copies of these slots are equal, and no node has found a difference.
std::string WhyCopiesDiffer(Deployment& all, const std::vector<SlotId>& slots);
// No primary has sessions of ballast in these slots.
std::string WhySessionsStay(Deployment& all, const std::vector<SlotId>& slots);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_REST_H_
