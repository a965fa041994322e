#ifndef KVSERVER_CLUSTER_FOREIGN_SNAPSHOT_H_
#define KVSERVER_CLUSTER_FOREIGN_SNAPSHOT_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "kvserver/data/keyspace.h"
#include "kvserver/data/rdb_encoder.h"

namespace kv {

// At the start, for a snapshot that is in `keyspace` and that this node's shard has not written: a
// backup of another cluster, a file of redis-server, or one from before this node changed its
// shard. Leaves the keys or clears them, says which in the log, and keeps each file of `paths`
// under a second name, because the next snapshot or log may have other data. FailedPrecondition:
// the data does not fit this node's slots, and the server must not start; nothing has changed then.
absl::Status SettleForeignSnapshot(const std::vector<std::string>& paths, const RdbHead& head,
                                   const clusterkit::ClusterView& view, Keyspace& keyspace);

}  // namespace kv

#endif  // KVSERVER_CLUSTER_FOREIGN_SNAPSHOT_H_
