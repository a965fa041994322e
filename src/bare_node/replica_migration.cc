#include "bare_node/replica_migration.h"

#include <algorithm>

namespace clusterkit {
namespace {

// Failovers that are under way come first: they make orphans, and end them.
constexpr absl::Duration kOrphanFor = absl::Seconds(5);

}  // namespace

std::optional<NodeId> ReplicaMigration::Evaluate(const ClusterView& view, Instant now) {
  if (!options_->allow_replica_migration || view.self().role != Role::kReplica) {
    if (seen_) *this = ReplicaMigration(*options_);
    return std::nullopt;
  }
  if (!seen_ || seen_->version() != view.version()) Follow(view, now);
  if (view.state() != ClusterState::kOk || donors_.empty()) return std::nullopt;
  // The last replica of a primary never moves: that would only make another orphan.
  const auto& [negated, mover] = *donors_.begin();
  if (mover != view.self().id || -negated < 2 || -negated <= options_->migration_barrier)
    return std::nullopt;
  for (const auto& [orphan, since] : orphans_) {
    if (now - since > kOrphanFor) return orphan;
  }
  return std::nullopt;
}

void ReplicaMigration::Follow(const ClusterView& view, Instant now) {
  std::vector<NodeId> touched;
  const auto follow = [&](const NodeView* was, const NodeView* is) {
    for (const NodeView* node : {was, is}) {
      if (node == nullptr) continue;
      touched.push_back(node->primary.value_or(node->id));
      Count(*node, /*adds=*/node == is);
    }
  };
  if (seen_) {
    view.ForEachChange(*seen_, follow);
  } else {
    for (const auto& node : view.nodes()) follow(nullptr, node.get());
  }
  seen_ = view;
  for (const NodeId& id : touched) {
    const NodeView* node = view.Find(id);
    if (node != nullptr && node->role == Role::kPrimary && node->health == Health::kOnline &&
        view.slots().CountOf(id) > 0 && !replicas_.contains(id)) {
      orphans_.try_emplace(id, now);
    } else {
      orphans_.erase(id);
    }
  }
}

void ReplicaMigration::Count(const NodeView& node, bool adds) {
  if (node.role != Role::kReplica || !node.primary || node.health == Health::kFail) return;
  Replicas& replicas = replicas_[*node.primary];
  auto& good = replicas.good;
  replicas.left += adds ? 1 : -1;
  if (node.health == Health::kOnline) {
    if (!good.empty()) donors_.erase({-std::ssize(good), good.front()});
    const auto* place = std::ranges::lower_bound(good, node.id);
    if (adds) {
      good.insert(place, node.id);
    } else {
      good.erase(place);
    }
    if (!good.empty()) donors_.emplace(-std::ssize(good), good.front());
  }
  if (replicas.left == 0) replicas_.erase(*node.primary);
}

}  // namespace clusterkit
