#include "engine/replica_migration.h"

#include <algorithm>

#include "model/guest.h"

namespace clusterkit {
namespace {

// Failovers that are under way come first: they make orphans, and end them.
constexpr absl::Duration kOrphanFor = absl::Seconds(5);
constexpr size_t kFewNodes = 64;
constexpr absl::Duration kRestPerNode = absl::Milliseconds(2);

}  // namespace

std::optional<NodeId> ReplicaMigration::Evaluate(const ClusterView& view, Instant now) {
  if (!options_->allow_replica_migration || view.self().role != Role::kReplica) {
    version_ = 0;
    orphans_.clear();
    return std::nullopt;
  }
  // A look visits all nodes, so in a large cluster it is rare, unless this node is about to move.
  const size_t nodes = view.node_count();
  const bool due = nodes <= kFewNodes || now - looked_at_ >= kRestPerNode * nodes;
  if (version_ != view.version() && (version_ == 0 || due || Orphan(now))) Look(view, now);
  return view.state() == ClusterState::kOk ? Orphan(now) : std::nullopt;
}

std::optional<NodeId> ReplicaMigration::Orphan(Instant now) const {
  if (!donor_) return std::nullopt;
  for (const auto& [orphan, since] : orphans_) {
    if (now - since > kOrphanFor) return orphan;
  }
  return std::nullopt;
}

void ReplicaMigration::Look(const ClusterView& view, Instant now) {
  version_ = view.version();
  looked_at_ = now;
  absl::btree_map<NodeId, std::vector<NodeId>> good;  // By primary, each ascending.
  absl::btree_map<NodeId, int> left;                  // Those that are not FAIL.
  for (const auto& node : view.nodes()) {
    if (node->role != Role::kReplica || !node->primary || node->health == Health::kFail) continue;
    if (IsGuest(*node)) continue;  // It only stands in until an ordinary replica comes.
    ++left[*node->primary];
    if (node->health == Health::kOnline) good[*node->primary].push_back(node->id);
  }
  size_t most = 0;
  for (const auto& [primary, replicas] : good) most = std::max(most, replicas.size());
  std::optional<NodeId> mover;
  for (const auto& [primary, replicas] : good) {
    if (replicas.size() != most) continue;
    if (!mover || replicas.front() < *mover) mover = replicas.front();
  }
  // The last replica of a primary never moves: that would only make another orphan.
  donor_ = mover == view.self().id && most >= 2 &&
           most > static_cast<size_t>(options_->migration_barrier);

  absl::btree_map<NodeId, Instant> orphans;
  for (const NodeView* owner : view.slot_owners()) {
    if (owner->health != Health::kOnline || left.contains(owner->id)) continue;
    const auto known = orphans_.find(owner->id);
    orphans[owner->id] = known == orphans_.end() ? now : known->second;
  }
  orphans_ = std::move(orphans);
}

}  // namespace clusterkit
