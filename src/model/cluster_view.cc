#include "clusterkit/cluster_view.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/time/time.h"
#include "base/check.h"

namespace clusterkit {
namespace {

// Shared by all views but a few.
const std::shared_ptr<const OpenSlots>& NoOpenSlots() {
  static const auto* const none =
      new std::shared_ptr<const OpenSlots>(std::make_shared<OpenSlots>());
  return *none;
}

const std::shared_ptr<const ShardCopies>& NoCopies() {
  static const auto* const none =
      new std::shared_ptr<const ShardCopies>(std::make_shared<ShardCopies>());
  return *none;
}

}  // namespace

void ServeLease::ExtendEach(const Ends& ends) {
  if (revoked_) return;
  const auto extend = [](std::atomic<int64_t>& end_ns, Instant end) {
    const int64_t ns = absl::ToInt64Nanoseconds(end.since_origin);
    if (ns > end_ns.load(std::memory_order_relaxed)) end_ns.store(ns, std::memory_order_release);
  };
  extend(safe_until_ns_, ends.safe);
  extend(until_ns_, ends.serve);
  extend(reads_until_ns_, ends.reads);
}

void ServeLease::EndReads() { reads_until_ns_.store(INT64_MIN, std::memory_order_release); }

void ServeLease::Revoke() {
  revoked_ = true;
  EndReads();
  until_ns_.store(INT64_MIN, std::memory_order_release);
  safe_until_ns_.store(INT64_MIN, std::memory_order_release);
}

ClusterView::ClusterView(uint64_t version, NodeId self, Nodes nodes,
                         std::shared_ptr<const SlotMap> slots, OwnSituation own)
    : version_(version),
      self_(nullptr),
      nodes_(std::move(nodes)),
      slots_(std::move(slots)),
      own_(std::move(own)) {
  CLUSTERKIT_CHECK(slots_ != nullptr && own_.lease != nullptr);
  if (own_.open_slots == nullptr) own_.open_slots = NoOpenSlots();
  if (own_.copies == nullptr) own_.copies = NoCopies();
  for (size_t i = 1; i < nodes_.size(); ++i) CLUSTERKIT_CHECK(nodes_[i - 1]->id < nodes_[i]->id);
  self_ = Find(self);
  CLUSTERKIT_CHECK(self_ != nullptr);
  for (const NodeId& owner : slots_->Owners()) {
    const NodeView* node = Find(owner);
    CLUSTERKIT_CHECK(node != nullptr);
    if (node->role == Role::kPrimary) owners_.push_back(node);
  }
  // Both in the order of ids.
  auto owner = owners_.begin();
  for (const auto& node : nodes_) {
    const bool owns = owner != owners_.end() && *owner == node.get();
    if (owns) ++owner;
    if (!owns && node->role == Role::kPrimary) without_slots_.push_back(node.get());
    if (owns || node->voting != Voting::kWithSlots) voters_.push_back(node->id);
  }
  if (own_.record != nullptr) voters_ = own_.record->voters;
}

const NodeView* ClusterView::Find(const NodeId& id) const {
  const auto at = std::lower_bound(nodes_.begin(), nodes_.end(), id,
                                   [](const std::shared_ptr<const NodeView>& node,
                                      const NodeId& key) { return node->id < key; });
  return at != nodes_.end() && (*at)->id == id ? at->get() : nullptr;
}

const NodeView* ClusterView::OwnerOf(SlotId slot) const {
  const NodeId* owner = slots_->OwnerOf(slot);
  if (owner == nullptr) return nullptr;
  return *owner == self_->id ? self_ : Find(*owner);
}

bool ClusterView::IsVoter(const NodeId& id) const {
  return std::binary_search(voters_.begin(), voters_.end(), id);
}

const NodeView* ClusterView::PrimaryOf(const ShardId& shard) const {
  const NodeView* best = nullptr;
  for (const NodeView* node : owners_) {
    if (node->shard != shard) continue;
    if (best == nullptr ||
        std::tie(node->term, node->config_epoch) > std::tie(best->term, best->config_epoch)) {
      best = node;
    }
  }
  return best;
}

}  // namespace clusterkit
