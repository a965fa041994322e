// The nodes and slots of a ClusterView.

#ifndef CLUSTERKIT_VIEW_VIEWED_NODES_H_
#define CLUSTERKIT_VIEW_VIEWED_NODES_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <tuple>
#include <vector>

#include "base/shared_list.h"
#include "clusterkit/cluster_view.h"

namespace clusterkit {

inline const NodeId& ListKey(const std::shared_ptr<const NodeView>& node) { return node->id; }

// Whether `node` is among the ClusterView::shard_nodes() of `self`.
inline bool IsOfShard(const NodeView& node, const NodeView& self) {
  return node.shard == self.shard || node.primary == self.id;
}

inline bool IsOwner(const NodeView& node) {
  return node.role == Role::kPrimary && node.slot_count > 0;
}

inline bool IsFailedOwner(const NodeView& node) {
  return IsOwner(node) && node.health == Health::kFail;
}

// Of two owners of slots in one shard.
inline bool LeadsBefore(const NodeView& node, const NodeView& other) {
  return std::tie(node.term, node.config_epoch) > std::tie(other.term, other.config_epoch);
}

inline bool VotesByGossip(const NodeView& node) {
  return IsOwner(node) || node.voting != Voting::kWithSlots;
}

// A value that is made when some thread first asks for it.
template <typename T>
class Lazy {
 public:
  Lazy() = default;
  Lazy(const Lazy&) = delete;
  Lazy& operator=(const Lazy&) = delete;
  ~Lazy() { delete made_.load(std::memory_order_acquire); }

  template <typename Make>
  const T& Get(Make make) const {
    const T* known = made_.load(std::memory_order_acquire);
    if (known != nullptr) return *known;
    auto value = std::make_unique<T>(make());
    // Another thread may have been quicker.
    if (!made_.compare_exchange_strong(known, value.get(), std::memory_order_acq_rel))
      return *known;
    return *value.release();
  }

 private:
  mutable std::atomic<const T*> made_ = nullptr;
};

// Views that differ only in their OwnSituation share one of these. Safe to read from any thread.
struct ViewedNodes {
  // What takes a pass over all nodes, and so is made only when somebody asks.
  struct Lists {
    ClusterView::Nodes nodes;
    std::vector<const NodeView*> owners, without_slots;
  };
  // The voters without metadata. Shared for as long as ClusterView::voters_version() stays.
  struct Voters {
    uint64_t since = 0;  // The version of the first view with them. Zero: not known.
    Lazy<std::vector<NodeId>> ids;
  };

  const Lists& lists() const;
  const std::vector<NodeId>& voter_ids() const;

  SharedList<std::shared_ptr<const NodeView>> all;
  std::shared_ptr<const SlotMap> slots;
  const NodeView* self = nullptr;
  std::vector<const NodeView*> of_shard;
  size_t failed_owners = 0, online_voters = 0;
  std::shared_ptr<const Voters> voters;
  Lazy<Lists> made;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_VIEW_VIEWED_NODES_H_
