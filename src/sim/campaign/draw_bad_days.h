// Scripts in which a service has one trouble after the other, and nobody comes to help.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_DRAW_BAD_DAYS_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_DRAW_BAD_DAYS_H_

#include <cstdint>
#include <vector>

#include "clusterkit/sim/fault_script.h"

namespace clusterkit::sim {

// The kinds of fault that only a service with data on disk can have.
const std::vector<FaultKind>& BadDayKinds();

// Each shard has three copies, all nodes vote, and each trouble strikes a minority or ends soon.
// `options.kinds` chooses among BadDayKinds(); empty: all of them.
FaultScript DrawBadDays(uint64_t seed, const DrawOptions& options);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_DRAW_BAD_DAYS_H_
