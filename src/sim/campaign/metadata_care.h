// What hosts and operators do for a cluster with metadata, when its faults are over.

#ifndef CLUSTERKIT_SIM_CAMPAIGN_METADATA_CARE_H_
#define CLUSTERKIT_SIM_CAMPAIGN_METADATA_CARE_H_

#include <optional>
#include <vector>

#include "clusterkit/record.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

// The name of the excuse for writes that an operator gave up. It holds only in a tainted shard.
inline constexpr char kTaint[] = "taint";

// The part of the hosts, which is no repair: they introduce nodes that are no members or have all
// moved, and give a shard that is short of copies a spare node.
void IntroduceAndPlace(Cluster& cluster);

// A member of the cluster that most nodes belong to, with the newest version. Empty: no node has a
// metadata.
std::optional<Name> LeadingMember(const Cluster& cluster);

// Resets the nodes of all other clusters, which only commands can have made, or all nodes if no
// member is left. Returns them.
std::vector<Name> ResetOtherClusters(Cluster& cluster);

// Gives those of `slots` that have no owner to a primary. Returns them.
SlotSet AssignUnowned(Cluster& cluster, SlotSet slots);

// Tells the workload which writes the plan gives up.
void GiveUp(const RecoveryPlan& plan, const Cluster& cluster, Workload& workload);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_CAMPAIGN_METADATA_CARE_H_
