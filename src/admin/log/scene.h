// What the log knows of a cluster at one moment.

#ifndef CLUSTERKIT_ADMIN_LOG_SCENE_H_
#define CLUSTERKIT_ADMIN_LOG_SCENE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "clusterkit/types.h"

namespace clusterkit {

// The facts that often change several times on their way to a result.
struct Outline {
  std::vector<NodeId> voters;
  std::optional<NodeId> controller;
  bool at_risk = false;  // A voter has failed, and one more would leave no majority.

  // The rest is that of a service.
  bool ready = false;
  std::map<ShardId, NodeId> primaries;  // Of the shards that have slots.
  size_t held = 0;                      // So many of those have a copy at this node.
  size_t degraded = 0;                  // So many have a copy that has failed, or is behind.
  friend bool operator==(const Outline&, const Outline&) = default;
};

struct Scene {
  struct Member {
    std::string address, zone;
    bool failed = false;
  };

  NodeId self;
  bool admitted = false;
  bool bootstrapped = false;  // This process has helped to make the cluster.
  uint64_t cluster_id = 0;    // Zero: the cluster has no metadata.
  bool has_majority = true;
  std::map<NodeId, Member> members;
  Outline outline;

  // The rest is that of a group.
  uint64_t config_version = 0;
  bool yields = false;
  bool leased = false;

  // The address of a member, or else the beginning of its id.
  std::string NameOf(const NodeId& id) const {
    const auto member = members.find(id);
    return member != members.end() ? member->second.address : id.ToHex().substr(0, 8);
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADMIN_LOG_SCENE_H_
