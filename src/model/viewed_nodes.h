// The nodes and slots of a ClusterView.

#ifndef CLUSTERKIT_MODEL_VIEWED_NODES_H_
#define CLUSTERKIT_MODEL_VIEWED_NODES_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "model/shared_list.h"

namespace clusterkit {

inline const NodeId& ListKey(const std::shared_ptr<const NodeView>& node) { return node->id; }

// Whether `node` is among the ClusterView::shard_nodes() of `self`.
inline bool IsOfShard(const NodeView& node, const NodeView& self) {
  return node.shard == self.shard || node.primary == self.id;
}

inline bool IsFailedOwner(const NodeView& node) {
  return node.role == Role::kPrimary && node.slot_count > 0 && node.health == Health::kFail;
}

// Views that differ only in their OwnSituation share one of these. Safe to read from any thread.
struct ViewedNodes {
  // What takes a pass over all nodes, and so is made only when somebody asks.
  struct Lists {
    ClusterView::Nodes nodes;
    std::vector<const NodeView*> owners, without_slots;
    std::vector<NodeId> voters;  // Without a record.
  };

  ViewedNodes() = default;
  ViewedNodes(const ViewedNodes&) = delete;
  ViewedNodes& operator=(const ViewedNodes&) = delete;
  ~ViewedNodes() { delete made.load(std::memory_order_acquire); }

  const Lists& lists() const;

  SharedList<std::shared_ptr<const NodeView>> all;
  std::shared_ptr<const SlotMap> slots;
  const NodeView* self = nullptr;
  std::vector<const NodeView*> of_shard;
  size_t failed_owners = 0;
  mutable std::atomic<const Lists*> made = nullptr;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MODEL_VIEWED_NODES_H_
