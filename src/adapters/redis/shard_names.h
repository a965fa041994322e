// Which shard a server belongs to. Redis 7.0 does not say it.

#ifndef CLUSTERKIT_ADAPTERS_REDIS_SHARD_NAMES_H_
#define CLUSTERKIT_ADAPTERS_REDIS_SHARD_NAMES_H_

#include "adapters/redis/packet.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/types.h"

namespace clusterkit::redis {

// A replica is of the shard of its primary, and a primary keeps its shard when it is elected. A
// shard without a name is called after its first primary. Other nodes may use other names: no
// decision of the cluster rests on them.
ShardId ShardOf(const PacketHeader& said, const ClusterView& view);
// The shard as known so far, or the name that it will get.
ShardId ShardOf(const NodeId& id, const ClusterView& view);

}  // namespace clusterkit::redis

#endif  // CLUSTERKIT_ADAPTERS_REDIS_SHARD_NAMES_H_
