// Draws strains: conditions that are hard on a cluster, and are no fault of any node.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_STRAINS_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_STRAINS_H_

#include <cstdint>
#include <string_view>

#include "absl/time/time.h"
#include "clusterkit/random.h"
#include "clusterkit/sim/servers.h"

namespace clusterkit::sim {

inline constexpr std::string_view kStrains[] = {"overload", "busy-shards", "distance", "noise"};

struct Strain {
  std::string_view kind;  // One of kStrains.
  uint64_t nodes = 3;
  absl::Duration at, length;
  bool alone = false;  // No fault comes with the strain, so the run may judge the verdicts.
};

// Appends the steps of the strain, and adds the settings that it needs to the first line.
void DrawStrain(const Strain& strain, Rng& rng, FaultScript& script);

// Writes wait for a far node that has a shard's only copy in a second zone. A run that expects
// them not to wait therefore needs three zones, or none.
void AvoidTwoZones(FaultScript& script);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_STRAINS_H_
