// Whether a cluster with metadata has lost so much that it needs an operator.

#ifndef CLUSTERKIT_SIM_CAMPAIGN_LOSSES_H_
#define CLUSTERKIT_SIM_CAMPAIGN_LOSSES_H_

#include <cstdint>

#include "clusterkit/record.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"
#include "clusterkit/slot.h"

namespace clusterkit::sim {

// What is gone for good. The disks and the hosts' data tell that, and no running node is asked: a
// node that is stuck would ask for an operator, too.
struct Losses {
  bool majority = false;  // Of the voters.
  SlotSet slots;          // No copy of their in-sync set is left, or a command has dropped them.

  // The plan gives up something, and nothing but what is gone.
  bool Justify(const RecoveryPlan& plan) const;
};

Losses CountLosses(uint64_t cluster_id, const Cluster& cluster, const Workload& workload);

// Whether the metadata on that machine's disk gives the node's shard no in-sync set.
bool LacksInSyncSet(const Cluster& cluster, const Name& name);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_CAMPAIGN_LOSSES_H_
