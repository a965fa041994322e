#include "view/members.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/numbers.h"

namespace clusterkit {

Endpoint CopiesEndpoint(const NodeView& node) {
  const auto port = node.details.metadata.find(kCopiesPortKey);
  uint32_t number = 0;
  if (port == node.details.metadata.end() || !absl::SimpleAtoi(port->second, &number) ||
      number > UINT16_MAX) {
    return node.client;
  }
  if (number == 0) return {};
  return {node.bus.host, static_cast<uint16_t>(number)};
}

ShardMembers ShardMembers::Of(const ClusterView& view) {
  const auto replica_of = [](const NodeView& node) {
    return Replica{node.id,   node.shard,  node.role,        node.primary,
                   node.term, node.health, node.no_failover, CopiesEndpoint(node)};
  };
  ShardMembers members;
  members.self = replica_of(view.self());
  for (const NodeView* node : view.shard_nodes()) members.replicas.push_back(replica_of(*node));
  const NodeView* primary = view.self().primary ? view.Find(*view.self().primary) : nullptr;
  if (primary != nullptr && members.Find(primary->id) == nullptr)
    members.replicas.push_back(replica_of(*primary));
  if (view.record() != nullptr) members.recorded_min_copies = view.record()->min_copies;
  return members;
}

const ShardMembers::Replica* ShardMembers::Find(const NodeId& id) const {
  const auto found = std::ranges::find(replicas, id, &Replica::id);
  return found != replicas.end() ? &*found : nullptr;
}

int ShardMembers::CountOnline() const {
  return static_cast<int>(std::ranges::count_if(replicas, [this](const Replica& replica) {
    return replica.shard == self.shard && replica.health == Health::kOnline;
  }));
}

int ShardMembers::MinCopies(const Options& options) const {
  if (!options.min_copies_rises || !recorded_min_copies) return options.min_copies;
  return std::min(options.min_copies, *recorded_min_copies);
}

}  // namespace clusterkit
