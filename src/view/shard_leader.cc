#include "view/shard_leader.h"

#include "base/check.h"

namespace clusterkit {

NodeId LeaderOfShardOf(const NodeId& id, const ClusterView& view) {
  const NodeView* node = view.Find(id);
  CLUSTERKIT_CHECK(node != nullptr);
  const bool leads = node->role == Role::kPrimary && node->slot_count > 0;
  if (leads || node->shard.IsZero()) return id;
  if (const NodeView* head = view.PrimaryOf(node->shard)) return head->id;
  if (node->role == Role::kPrimary || !node->primary) return id;
  const NodeView* primary = view.Find(*node->primary);
  const bool same =
      primary != nullptr && primary->role == Role::kPrimary && primary->shard == node->shard;
  return same ? primary->id : id;
}

}  // namespace clusterkit
