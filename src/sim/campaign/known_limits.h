// Excuses what `forget` is documented to do to a cluster without metadata.

#ifndef CLUSTERKIT_SRC_SIM_CAMPAIGN_KNOWN_LIMITS_H_
#define CLUSTERKIT_SRC_SIM_CAMPAIGN_KNOWN_LIMITS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

// Without metadata, `forget` can make a cluster fall into two, which serve the same slots and count
// their epochs apart. That is excused only in a run in which the command has left two nodes with
// lists of voters whose majorities need not meet.
class KnownLimits {
 public:
  // `cluster` outlives this. `broken` tells whether the run has broken a rule so far.
  KnownLimits(Cluster& cluster, std::function<bool()> broken);

  // Call it when the command has been carried out.
  void OnCommand(const Command& command);
  // Takes the consequences of two clusters out of `violations`, and adds the excuse.
  void Excuse(Violations& violations, Excuses& excuses) const;

  // The slots that had no owner when the nodes switched to the metadata of that cluster.
  SlotSet UnownedAtSwitch(uint64_t cluster_id) const;

 private:
  bool MajoritiesMayMiss(const ClusterView& view) const;

  Cluster& cluster_;
  std::function<bool()> broken_;
  bool asked_ = false, split_ = false;
  std::set<Name> forgetting_;             // The nodes whose `forget` has yet to show.
  std::map<uint64_t, SlotSet> switches_;  // The unowned slots, by cluster id.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CAMPAIGN_KNOWN_LIMITS_H_
