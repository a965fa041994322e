#include "clusterkit/cluster_view.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/time/time.h"
#include "base/check.h"
#include "base/visits.h"
#include "view/viewed_nodes.h"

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

std::shared_ptr<const ViewedNodes> ViewedFrom(const NodeId& self, const ClusterView::Nodes& nodes,
                                              std::shared_ptr<const SlotMap> slots) {
  CLUSTERKIT_CHECK(slots != nullptr);
  for (size_t i = 1; i < nodes.size(); ++i) CLUSTERKIT_CHECK(nodes[i - 1]->id < nodes[i]->id);
  auto viewed = std::make_shared<ViewedNodes>();
  viewed->slots = std::move(slots);
  for (const auto& node : nodes) {
    viewed->all.Insert(node);
    if (node->id == self) viewed->self = node.get();
  }
  CLUSTERKIT_CHECK(viewed->self != nullptr);
  for (const auto& node : nodes) {
    if (IsOfShard(*node, *viewed->self)) viewed->of_shard.push_back(node.get());
  }
  for (const NodeView* owner : viewed->lists().owners)
    viewed->failed_owners += owner->health == Health::kFail ? 1 : 0;
  viewed->voters = std::make_shared<ViewedNodes::Voters>();
  for (const NodeId& voter : viewed->voter_ids()) {
    const NodeView& node = **std::as_const(viewed->all).Find(voter);
    viewed->online_voters += node.health == Health::kOnline ? 1 : 0;
  }
  return viewed;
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

void ServeLease::EndExclusion() {
  EndReads();
  until_ns_.store(INT64_MIN, std::memory_order_release);
}

void ServeLease::Revoke() {
  revoked_ = true;
  EndExclusion();
  safe_until_ns_.store(INT64_MIN, std::memory_order_release);
  if (watcher_) watcher_();
}

const ViewedNodes::Lists& ViewedNodes::lists() const {
  return made.Get([this] {
    Lists lists;
    lists.nodes.reserve(all.size());
    // Both in the order of ids.
    const std::vector<NodeId> owners = slots->Owners();
    auto owner = owners.begin();
    for (const auto& node : all) {
      const bool named = owner != owners.end() && *owner == node->id;
      if (named) ++owner;
      lists.nodes.push_back(node);
      if (node->role == Role::kPrimary)
        (named ? lists.owners : lists.without_slots).push_back(node.get());
    }
    CLUSTERKIT_CHECK(owner == owners.end());
    return lists;
  });
}

const std::vector<NodeId>& ViewedNodes::voter_ids() const {
  return voters->ids.Get([this] {
    std::vector<NodeId> ids;
    for (const auto& node : all) {
      const bool owns = node->role == Role::kPrimary && slots->CountOf(node->id) > 0;
      if (owns || node->voting != Voting::kWithSlots) ids.push_back(node->id);
    }
    return ids;
  });
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is released.
ClusterView::ClusterView(uint64_t version, NodeId self, Nodes nodes,
                         std::shared_ptr<const SlotMap> slots, OwnSituation own)
    : ClusterView(version, ViewedFrom(self, nodes, std::move(slots)), std::move(own)) {}

ClusterView::ClusterView(uint64_t version, std::shared_ptr<const ViewedNodes> nodes,
                         OwnSituation own)
    : version_(version),
      nodes_(std::move(nodes)),
      self_(nodes_->self),
      slots_(nodes_->slots.get()),
      own_(std::move(own)) {
  CLUSTERKIT_CHECK(own_.lease != nullptr);
  if (own_.open_slots == nullptr) own_.open_slots = NoOpenSlots();
  if (own_.copies == nullptr) own_.copies = NoCopies();
}

const NodeView* ClusterView::Find(const NodeId& id) const {
  const std::shared_ptr<const NodeView>* node = nodes_->all.Find(id);
  return node == nullptr ? nullptr : node->get();
}

const ClusterView::Nodes& ClusterView::nodes() const {
  CountVisits(node_count());
  return nodes_->lists().nodes;
}

size_t ClusterView::node_count() const { return nodes_->all.size(); }

void ClusterView::ForEachChange(
    const ClusterView& before,
    absl::FunctionRef<void(const NodeView* was, const NodeView* is)> visit) const {
  nodes_->all.ForEachChange(before.nodes_->all, [&](const auto* was, const auto* is) {
    visit(was != nullptr ? was->get() : nullptr, is != nullptr ? is->get() : nullptr);
  });
}

const std::vector<const NodeView*>& ClusterView::shard_nodes() const { return nodes_->of_shard; }

size_t ClusterView::failed_owner_count() const { return nodes_->failed_owners; }

const std::vector<NodeId>& ClusterView::voters() const {
  return own_.record != nullptr ? own_.record->voters : nodes_->voter_ids();
}

size_t ClusterView::online_voter_count() const {
  if (own_.record == nullptr) return nodes_->online_voters;
  const auto online = [this](const NodeId& id) { return Find(id)->health == Health::kOnline; };
  return static_cast<size_t>(std::ranges::count_if(own_.record->voters, online));
}

// A record names few voters, so each of its views may count as a change.
uint64_t ClusterView::voters_version() const {
  const uint64_t since = own_.record == nullptr ? nodes_->voters->since : 0;
  return since != 0 ? 2 * since : 2 * version_ + 1;
}

const std::vector<const NodeView*>& ClusterView::slot_owners() const {
  CountVisits(nodes_->lists().owners.size());
  return nodes_->lists().owners;
}

const std::vector<const NodeView*>& ClusterView::primaries_without_slots() const {
  CountVisits(nodes_->lists().without_slots.size());
  return nodes_->lists().without_slots;
}

const NodeView* ClusterView::OwnerOf(SlotId slot) const {
  const NodeId* owner = slots_->OwnerOf(slot);
  if (owner == nullptr) return nullptr;
  return *owner == self_->id ? self_ : Find(*owner);
}

bool ClusterView::IsVoter(const NodeId& id) const {
  CountVisits(1);
  return std::ranges::binary_search(voters(), id);
}

const NodeView* ClusterView::PrimaryOf(const ShardId& shard) const {
  const NodeView* best = nullptr;
  const bool own = shard == self_->shard;
  for (const NodeView* node : own ? shard_nodes() : slot_owners()) {
    if (node->shard != shard) continue;
    if (own && (node->role != Role::kPrimary || slots_->CountOf(node->id) == 0)) continue;
    if (best == nullptr || LeadsBefore(*node, *best)) best = node;
  }
  return best;
}

}  // namespace clusterkit
