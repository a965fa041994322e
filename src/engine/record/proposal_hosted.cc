// These functions change the replicas that processes host.

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "engine/record/proposal.h"
#include "model/slot_sets.h"

namespace clusterkit::record {

void Proposal::Assign(const std::vector<HostedShard>& shards) {
  changed_ = true;
  for (const HostedShard& shard : shards) {
    bool tainted = false;  // A recovery has given the slots to a node.
    for (Row& row : content_.rows) {
      tainted = tainted || (row.in_sync.tainted && row.slots.Intersects(shard.slots));
      row.slots.Remove(shard.slots);
    }
    for (const NodeId& node : shard.nodes) Host(node, shard.id, /*filling=*/false);
    Row& row = *content_.Find(shard.id);
    row.slots = shard.slots;
    row.most_copies = shard.nodes.size();
    row.in_sync.tainted = tainted;
  }
}

void Proposal::Split(const ShardId& parent, const HostedShard& child) {
  for (const NodeId& node : child.nodes) Host(node, child.id, /*filling=*/false);
  Row& row = *content_.Find(child.id);
  row.parent = parent;
  row.most_copies = std::max<uint64_t>(child.nodes.size(), content_.Find(parent)->most_copies);
  content_.Find(parent)->exports = {{child.id, child.slots}};
}

void Proposal::Claim(const ShardId& shard, const SlotSet& slots) {
  const Row& row = *content_.Find(shard);
  if (!content_.IsSplitting(row)) return;
  Transfer(Common(slots, content_.Find(row.parent)->exports.front().slots), row.primary);
}

void Proposal::Host(const NodeId& node, const ShardId& shard, bool filling) {
  const NodeId id = ReplicaAt(node, shard);
  changed_ = true;
  if (Member* known = content_.Find(id)) {
    known->leaving = false;
    return;
  }
  Member replica{{id, content_.Find(node)->seat.life}, {}, {}, {}};
  replica.filling = filling;
  Enter(content_.hosted.Insert(std::move(replica)), shard);
}

void Proposal::Evict(const NodeId& replica) {
  changed_ = true;
  if (Row& row = RowOf(replica); row.successor == replica) row.successor = {};
  const ShardId shard = RowOf(replica).shard;
  LeaveRow(replica);
  if (content().Find(shard) == nullptr) {
    for (Row& row : content_.rows)
      std::erase_if(row.exports, [&](const Export& entry) { return entry.to == shard; });
  }
  content_.hosted.Erase(replica);
}

void Proposal::EvictAll(const NodeId& node) {
  for (const NodeId& replica : content_.HostedBy(node)) Evict(replica);
}

void Proposal::Reassign(const Seat& node) {
  content_.Find(node.node)->seat = node;
  for (const NodeId& replica : content_.HostedBy(node.node)) {
    if (std::exchange(content_.Find(replica)->seat.life, node.life) == node.life) continue;
    if (RowOf(replica).primary == replica) Reappoint(RowOf(replica));
  }
}

}  // namespace clusterkit::record
