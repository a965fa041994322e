// How a guest is told from other nodes.
//
// In a cluster with one shard in each process, a process may run a second node: a guest, which
// holds a copy of another shard while that shard is short of nodes. A guest is a member like any
// other, but it fails together with its host. So it never votes, and the two count as one copy.

#ifndef CLUSTERKIT_MODEL_GUEST_H_
#define CLUSTERKIT_MODEL_GUEST_H_

#include <optional>

#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/node_details.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Keys of a guest's metadata. The first has the id of its host. The second is there while the host
// leaves the cluster.
inline constexpr char kGuestOfKey[] = "guest-of";
inline constexpr char kGuestLeavesKey[] = "guest-leaves";
// In the metadata of a node, and of its guest, that has no links of its own to a majority of the
// voters. Such a node may answer pings, but can neither lead nor follow, so it is no copy.
inline constexpr char kCannotDialKey[] = "cannot-dial";
// In the metadata of a replica that has had no replication link, or has waited for one sync, for a
// node timeout. A guest never has this key, or a primary that nobody reaches would draw a guest
// from every process.
inline constexpr char kNotReplicatingKey[] = "not-replicating";

// Empty: the node is no guest.
inline std::optional<NodeId> HostOfGuest(const NodeDetails& details) {
  const auto found = details.metadata.find(kGuestOfKey);
  if (found == details.metadata.end()) return std::nullopt;
  const absl::StatusOr<NodeId> host = NodeId::FromHex(found->second);
  return host.ok() ? std::optional(*host) : std::nullopt;
}

inline bool IsGuest(const NodeView& node) { return HostOfGuest(node.details).has_value(); }

inline bool CannotDial(const NodeView& node) {
  return node.details.metadata.contains(kCannotDialKey);
}

// No state file keeps metadata, so after a restart only its addresses tell of a silent guest.
inline bool MayBeGuestOf(const NodeView& node, const NodeView& host) {
  if (!node.details.metadata.empty()) return HostOfGuest(node.details) == host.id;
  return node.client.port != 0 && node.client == host.client && node.bus.host == host.bus.host &&
         node.bus.port != host.bus.port;
}

// The id of the node whose process runs `node`.
inline NodeId ProcessOf(const NodeView& node) {
  return HostOfGuest(node.details).value_or(node.id);
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_MODEL_GUEST_H_
