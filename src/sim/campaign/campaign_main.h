// The main() of clusterkit-sim.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_CAMPAIGN_MAIN_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_CAMPAIGN_MAIN_H_

#include "clusterkit/sim/servers.h"

namespace clusterkit::sim {

// As CampaignMain(), but it runs bare nodes unless --servers is given.
int ToolMain(int argc, char** argv);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_CAMPAIGN_MAIN_H_
