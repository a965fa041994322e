// The cluster that a script is for.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_SETUP_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_SETUP_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "clusterkit/options.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

// What the first line of a script says.
struct Setup {
  uint64_t seed = 0;
  Topology topology;
  Options options;
  LinkFaults usual;
  int64_t drift = 0;
  bool accepts_known_defects = false;  // See ExcusesKnownDefects.
};

absl::StatusOr<Setup> ReadSetup(const Command& line);

// Whether the run excuses what is known to go wrong where voters and slots follow from gossip: a
// slot gets an owner without its data, and FORGET leaves two majorities. Every excuse that is named
// "known defect: ..." depends on this.
bool ExcusesKnownDefects(const Setup& setup);
bool KeepsMetadata(const Setup& setup);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_SETUP_H_
