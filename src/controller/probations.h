// Which nodes the controller puts on probation, because they are slow or far, and when they return.

#ifndef CLUSTERKIT_CONTROLLER_PROBATIONS_H_
#define CLUSTERKIT_CONTROLLER_PROBATIONS_H_

#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "clusterkit/options.h"
#include "controller/failover/replica_reports.h"

namespace clusterkit::health {

// A node on probation, which the manual calls "set aside", still follows its shards. But it leaves
// each in-sync set that can spare it, and hands its primaries over. These steps are safe at any
// time, so a wrong verdict costs a copy's worth of redundancy, and no write.
//
// The primaries report their LagScores. Either end of a slow link may be at fault, so a report also
// counts against its sender, by three quarters. No verdict of slowness puts half of the nodes on
// probation. A node returns when it has run for a node timeout without a report against it. That
// time doubles with each relapse. A restart interrupts the time, and does not begin it anew. A node
// returns at once if its only known accuser is put on probation, because the fault was at that end.
//
// Thread-compatible. Keeps one entry for each member that lately was a suspect or on probation.
class Probations {
 public:
  explicit Probations(const Options& options) : options_(options) {}  // Outlives this.

  // Makes the changes in the proposal. Returns the nodes that return.
  std::vector<NodeId> Advance(metadata::HeardFrom heard, metadata::Proposal& proposal, Instant now);
  // The node is on probation, or lately was. It runs now, and no primary finds it slow.
  bool Recovers(const NodeId& node) const {
    const auto found = recoveries_.find(node);
    return found != recoveries_.end() && found->second.heard;
  }
  // The verdict has a single accuser, which may as well be the one at fault.
  bool RestsOnOneLink(const NodeId& node) const {
    const auto found = accusers_.find(node);
    return found != accusers_.end() && found->second.size() == 1 && !found->second.contains(node);
  }
  // This node has become the controller, and has not seen for how long any node has been well.
  void Restart() {
    advanced_.reset();
    recoveries_.clear();
    far_balances_.clear();
    strikes_.clear();
    accusers_.clear();
  }

 private:
  struct Recovery {
    absl::Duration well_for;
    bool heard = false;  // At the last Advance().
  };

  // The samples in which a link of a node was at its limit.
  struct Strikes {
    int count = 0;  // Up to kStrikesOfOneLink.
    Instant last = Instant::InfinitePast();
  };

  void Strike(const NodeId& node, Instant now);
  bool JudgeFar(const NodeId& node, bool was_far, bool seems_far, absl::Duration passed);
  std::vector<NodeId> AccusedByNoneBut(const NodeId& accuser,
                                       const std::vector<metadata::SlowNode>& slow) const;

  const Options& options_;
  std::optional<Instant> advanced_;
  absl::btree_map<NodeId, Recovery> recoveries_;
  // For how much longer a node on probation has seemed far than slow, within a node timeout of 0.
  absl::btree_map<NodeId, absl::Duration> far_balances_;
  absl::btree_map<NodeId, Strikes> strikes_;  // Until kHabitWithin after the last one.
  // The members that have caused a node's probation, or have found the node slow since. A set
  // stops growing at two, because only a single accuser matters.
  absl::btree_map<NodeId, absl::btree_set<NodeId>> accusers_;
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_CONTROLLER_PROBATIONS_H_
