#include "metadata/shard_index.h"

#include "base/visits.h"

namespace clusterkit::metadata {

void ShardIndex::Follow(std::shared_ptr<const Content> content) {
  content->members.ForEachChange(content_->members, [this](const Member* was, const Member* is) {
    if (was != nullptr) members_.erase({was->shard, was->id.node});
    if (is != nullptr) members_.emplace(is->shard, is->id.node);
  });
  content->hosted.ForEachChange(content_->hosted, [this](const Replica* was, const Replica* is) {
    if (is == nullptr) hosted_.erase({was->id.node, was->id.shard});
    if (was == nullptr) hosted_.emplace(is->id.node, is->id.shard);
  });
  SlotSet freed, taken;
  content->shards.ForEachChange(content_->shards,
                                [&](const ShardDescriptor* was, const ShardDescriptor* is) {
                                  if (was != nullptr) was->slots.AddTo(freed);
                                  if (is != nullptr) is->slots.AddTo(taken);
                                });
  owned_.Remove(freed);
  owned_.Add(taken);
  content_ = std::move(content);
}

std::vector<NodeId> ShardIndex::NodesOf(const ShardId& shard) const {
  std::vector<NodeId> nodes;
  for (auto at = members_.lower_bound({shard, {}}); at != members_.end() && at->first == shard;
       ++at)
    nodes.push_back(at->second);
  for (const Replica& replica : content_->ReplicasOf(shard)) nodes.push_back(replica.id.node);
  CountVisits(nodes.size());
  return nodes;
}

std::vector<ShardId> ShardIndex::HostedBy(const NodeId& node) const {
  std::vector<ShardId> shards;
  for (auto at = hosted_.lower_bound({node, {}}); at != hosted_.end() && at->first == node; ++at)
    shards.push_back(at->second);
  return shards;
}

std::vector<NodeId> ShardIndex::Around(const NodeId& node) const {
  absl::btree_set<NodeId> nodes;
  const auto add = [&](const ShardId& shard) {
    for (const NodeId& other : NodesOf(shard)) nodes.insert(other);
  };
  const auto add_with_kin = [&](const ShardId& shard) {
    const ShardDescriptor& descriptor = *content_->Find(shard);
    add(shard);
    for (const Export& entry : descriptor.exports) add(entry.to);
    if (content_->IsSplitting(descriptor)) add(descriptor.parent);
  };
  if (const Member* member = content_->members.Find(node)) add_with_kin(member->shard);
  for (const ShardId& shard : HostedBy(node)) add_with_kin(shard);
  return {nodes.begin(), nodes.end()};
}

}  // namespace clusterkit::metadata
