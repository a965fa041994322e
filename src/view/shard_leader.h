// Who leads a shard now.

#ifndef CLUSTERKIT_VIEW_SHARD_LEADER_H_
#define CLUSTERKIT_VIEW_SHARD_LEADER_H_

#include "clusterkit/cluster_view.h"
#include "clusterkit/types.h"

namespace clusterkit {

inline bool SameShard(const ShardId& a, const ShardId& b) { return a == b && !a.IsZero(); }

// The primary that leads the shard of `node` now: the node itself, or its successor. The node
// itself, too, if no other leader is known. REQUIRES: the view shows the node.
NodeId LeaderOfShardOf(const NodeId& node, const ClusterView& view);

}  // namespace clusterkit

#endif  // CLUSTERKIT_VIEW_SHARD_LEADER_H_
