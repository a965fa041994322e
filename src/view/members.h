// The replicas of one shard, as one of them knows them.

#ifndef CLUSTERKIT_VIEW_MEMBERS_H_
#define CLUSTERKIT_VIEW_MEMBERS_H_

#include <optional>
#include <string>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"
#include "clusterkit/types.h"

namespace clusterkit {

// The key of a node's metadata that has its replication port; public as Service::kCopiesPort.
inline constexpr char kCopiesPortKey[] = "copies-port";
// Where other replicas reach this node's service. Empty: the port is not open yet.
Endpoint CopiesEndpoint(const NodeView& node);

struct ShardMembers {
  struct Replica {
    NodeId id;  // Of the node that is the replica, or hosts it.
    ShardId shard;
    Role role = Role::kReplica;
    std::optional<NodeId> primary;
    Epoch term;
    Health health = Health::kFail;
    bool no_failover = false;
    Endpoint address;       // See CopiesEndpoint().
    std::string zone = {};  // A ZoneKey(), of a hosted replica. Empty: not known.
  };

  // Those of a node that holds one shard.
  static ShardMembers Of(const ClusterView& view);

  const Replica* Find(const NodeId& id) const;  // Null: unknown.
  int CountOnline() const;                      // In this shard, with this replica.
  int MinCopies(const Options& options) const;  // That a safe write needs now.

  Replica self;
  // With this replica. Also its primary and its followers, if they seem to be of another shard.
  std::vector<Replica> replicas;
  // RecordStatus::min_copies. Empty: the cluster keeps no metadata.
  std::optional<int> recorded_min_copies;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_VIEW_MEMBERS_H_
