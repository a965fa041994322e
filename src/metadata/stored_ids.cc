#include "metadata/stored_ids.h"

#include <algorithm>
#include <functional>

namespace clusterkit::metadata {
namespace {

void ToggleStoredIds(CopySet& set, const ShardId& shard) {
  for (CopyId& copy : set.members) copy.node = ToggleStoredId(copy.node, shard);
  std::ranges::sort(set.members);
}

}  // namespace

NodeId ToggleStoredId(const NodeId& id, const ShardId& shard) {
  NodeId other;
  std::ranges::transform(id.bytes, shard.bytes, other.bytes.begin(), std::bit_xor<uint8_t>());
  return other;
}

void ToggleStoredIds(ShardDescriptor& shard) {
  shard.primary = ToggleStoredId(shard.primary, shard.id);
  if (!shard.successor.IsZero()) shard.successor = ToggleStoredId(shard.successor, shard.id);
  ToggleStoredIds(shard.in_sync, shard.id);
}

void ToggleStoredIds(ReplicaReport& report) {
  for (NodeId& successor : report.successors) successor = ToggleStoredId(successor, report.shard);
  if (report.elect) report.elect->candidate = ToggleStoredId(report.elect->candidate, report.shard);
  if (report.in_sync) ToggleStoredIds(*report.in_sync, report.shard);
}

void ConvertIfHosted(ShardDescriptor& shard, const Content& content) {
  const ReplicaId primary{ToggleStoredId(shard.primary, shard.id), shard.id};
  if (shard.hosted || content.hosted.Find(primary) == nullptr) return;
  shard.hosted = true;
  ToggleStoredIds(shard);
}

std::vector<ReplicaId> FindByStoredIds(std::vector<NodeId> stored, const Content& content) {
  std::vector<ReplicaId> found;
  if (stored.empty()) return found;
  std::ranges::sort(stored);
  for (const Replica& replica : content.hosted) {
    if (std::ranges::binary_search(stored, ToggleStoredId(replica.id.node, replica.id.shard)))
      found.push_back(replica.id);
  }
  return found;
}

MetadataCommand WithReplicaId(MetadataCommand command, const Content& content) {
  if (content.Find(command.node) != nullptr) return command;
  for (const auto& [node, shard] : FindByStoredIds({command.node}, content)) {
    command.node = node;
    command.shard = shard;
  }
  return command;
}

}  // namespace clusterkit::metadata
