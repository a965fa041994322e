// When a replica leaves a primary that has several for one that has none.

#ifndef CLUSTERKIT_BARE_NODE_REPLICA_MIGRATION_H_
#define CLUSTERKIT_BARE_NODE_REPLICA_MIGRATION_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/inlined_vector.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Without agreement: every replica finds the same donor in the same view. Where views differ two
// may move to one primary, which harms nobody. Thread-compatible. Spec: "Replica migration".
class ReplicaMigration {
 public:
  explicit ReplicaMigration(const Options& options) : options_(&options) {}  // Outlives this.

  // The primary that this node is to follow from now on. Call it every tick.
  std::optional<NodeId> Evaluate(const ClusterView& view, Instant now);

 private:
  struct Replicas {
    absl::InlinedVector<NodeId, 2> good;  // Online, ascending.
    int left = 0;                         // Not FAIL.
  };

  void Follow(const ClusterView& view, Instant now);
  void Count(const NodeView& node, bool adds);

  const Options* options_;
  std::optional<ClusterView> seen_;             // The rest is about this view.
  absl::btree_map<NodeId, Replicas> replicas_;  // By their primary.
  // Of each primary the number of good replicas, negated, and the first of them.
  absl::btree_set<std::pair<ptrdiff_t, NodeId>> donors_;
  absl::btree_map<NodeId, Instant> orphans_;  // Since when.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_REPLICA_MIGRATION_H_
