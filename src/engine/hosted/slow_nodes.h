// Which nodes the controller sets aside, because they are slow, and when they return.

#ifndef CLUSTERKIT_SRC_ENGINE_HOSTED_SLOW_NODES_H_
#define CLUSTERKIT_SRC_ENGINE_HOSTED_SLOW_NODES_H_

#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/options.h"
#include "engine/hosted/reports.h"

namespace clusterkit::record {

// A node that is set aside follows its shards, but leaves each in-sync set that has `min_copies`
// without it, hands its primaries over, and counts as away for placement. These steps are safe at
// any time, so a wrong verdict costs a copy's worth of redundancy, and no write. A commit by any
// `min_copies` would hide a slow follower at once. But it would not help against a slow primary,
// and a failover would need several copies instead of one.
//
// Primaries compare the copies of their shards, and report those that hold writes up. Either end of
// a slow link may be at fault, so a report also counts against its sender, by three quarters. While
// all evidence against a node concerns one link, the verdict waits for two seconds: if the other
// end loses packets, its other links usually show that by then. Fewer than half of the nodes are
// set aside at a time.
//
// A node returns when no primary has reported it for a node timeout, which doubles with each
// relapse up to sixteen times that.
//
// Thread-compatible. Keeps one time for each member that is a suspect, is set aside, or lately was.
class SlowNodes {
 public:
  explicit SlowNodes(const Options& options) : options_(options) {}  // Outlives this.

  // Makes the changes in the proposal. Returns the nodes that return.
  std::vector<NodeId> Advance(HeardFrom heard, Proposal& proposal, Instant now);
  // The node is set aside, or lately was, and no primary finds it slow now.
  bool Recovers(const NodeId& node) const { return well_since_.contains(node); }
  // This node has become the controller, and has not seen for how long any node has been well.
  void Restart() {
    well_since_.clear();
    proven_at_.clear();
  }

 private:
  const Options& options_;
  absl::btree_map<NodeId, Instant> well_since_;
  absl::btree_map<NodeId, Instant> proven_at_;  // Is kept while any report concerns the node.
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_HOSTED_SLOW_NODES_H_
