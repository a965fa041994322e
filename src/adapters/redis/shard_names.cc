#include "adapters/redis/shard_names.h"

#include <algorithm>

namespace clusterkit::redis {
namespace {

ShardId NamedAfter(const NodeId& id) {
  ShardId shard;
  shard.bytes = id.bytes;
  return shard;
}

// A name for a node that has left its shard. The others may go on under the name of this node.
ShardId FreshName(const NodeId& id, const ClusterView& view) {
  ShardId shard = NamedAfter(id);
  const auto taken = [&] {
    return std::any_of(view.nodes().begin(), view.nodes().end(),
                       [&](const auto& node) { return node->shard == shard; });
  };
  while (taken()) {
    auto byte = shard.bytes.rbegin();
    while (++*byte == 0) ++byte;  // With a carry.
  }
  return shard;
}

}  // namespace

ShardId ShardOf(const NodeId& id, const ClusterView& view) {
  const NodeView* node = view.Find(id);
  return node == nullptr || node->shard.IsZero() ? NamedAfter(id) : node->shard;
}

ShardId ShardOf(const PacketHeader& said, const ClusterView& view) {
  if (said.primary) return ShardOf(*said.primary, view);
  const NodeView* sender = view.Find(said.sender);
  const bool left = sender != nullptr && sender->role == Role::kReplica && said.slots.Empty();
  return left ? FreshName(said.sender, view) : ShardOf(said.sender, view);
}

}  // namespace clusterkit::redis
