// What `safe-writes auto` means: a new cluster has safe writes, and any other keeps its mode.

#ifndef KVSERVER_CLUSTER_CLUSTER_MODE_H_
#define KVSERVER_CLUSTER_CLUSTER_MODE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/node.h"
#include "kvserver/server/config.h"

namespace kv {

// Owns Config::cluster_has_safe_writes. An empty file beside the state file keeps it over a
// restart, because the state of a new cluster can look like that of one without safe writes.
// Data thread only.
class ClusterMode {
 public:
  explicit ClusterMode(Config& config) : config_(config) {}

  // Call it before the node starts, and so before there is a new state file.
  absl::Status Load();
  // Call it when `safe-writes` has changed.
  absl::Status Store();
  // Follows the cluster that the node has joined. Returns whether the mode has changed.
  bool Follow(const clusterkit::ClusterView& view, int64_t now_ms);

 private:
  Config& config_;
  std::optional<int64_t> outvoted_since_ms_;
};

// Lets this primary's shard go on if all its nodes are back, and none has an in-sync copy. The
// writes have then ended with the memory of those nodes, and waiting cannot bring them back.
// Otherwise returns a line for the log that says for whom the shard waits, or nothing if it is not
// lost. Call it on the node's thread.
std::string GoOnIfAllCopiesAreLost(clusterkit::Node& node);

}  // namespace kv

#endif  // KVSERVER_CLUSTER_CLUSTER_MODE_H_
