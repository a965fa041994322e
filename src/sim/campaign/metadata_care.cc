#include "sim/campaign/metadata_care.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

namespace clusterkit::sim {
namespace {

const RecordStatus* RecordOf(const Cluster& cluster, const Name& name,
                             std::shared_ptr<const ClusterView>& view) {
  if (!cluster.Running(name) || cluster.Paused(name)) return nullptr;
  view = cluster.node(name).view();
  return view->record();
}

// The primary of a shard that has slots, and fewer nodes than safe writes need.
const NodeView* ShortOfCopies(const ClusterView& view, int min_copies) {
  for (const NodeView* owner : view.slot_owners()) {
    const auto copies = std::ranges::count_if(view.nodes(), [&](const auto& node) {
      return node->shard == owner->shard && node->health == Health::kOnline;
    });
    if (copies < min_copies && owner->health == Health::kOnline) return owner;
  }
  return nullptr;
}

}  // namespace

std::optional<Name> LeadingMember(const Cluster& cluster) {
  std::map<uint64_t, int> sizes;
  std::shared_ptr<const ClusterView> view;
  for (const Name& name : cluster.names()) {
    if (const RecordStatus* record = RecordOf(cluster, name, view)) ++sizes[record->cluster_id];
  }
  std::optional<Name> best;
  std::tuple<int, uint64_t, bool, uint64_t> merit;
  for (const Name& name : cluster.names()) {
    const RecordStatus* record = RecordOf(cluster, name, view);
    if (record == nullptr) continue;
    const std::tuple own(sizes[record->cluster_id], record->cluster_id,
                         cluster.node(name).PlanRecovery().ok(), record->version);
    if (best && own <= merit) continue;
    best = name;
    merit = own;
  }
  return best;
}

void IntroduceAndPlace(Cluster& cluster) {
  const std::optional<Name> leading = LeadingMember(cluster);
  if (!leading) return;
  const std::shared_ptr<const ClusterView> whole = cluster.node(*leading).view();
  bool placed = false;
  for (const Name& name : cluster.names()) {
    if (!cluster.Running(name) || cluster.Paused(name)) continue;
    Node& node = cluster.node(name);
    const std::shared_ptr<const ClusterView> view = node.view();
    const NodeView* known = whole->Find(view->self().id);
    const bool member = view->record() != nullptr && view->record()->member;
    // Members have to find each other by themselves, unless both have moved.
    const NodeView* leader = view->Find(whole->self().id);
    const bool moved = known != nullptr && known->bus != cluster.BusOf(name) &&
                       (leader == nullptr || leader->bus != cluster.BusOf(*leading));
    if (name != *leading && (!member || known == nullptr || moved)) {
      (void)node.Meet(cluster.BusOf(*leading));
      continue;
    }
    const NodeView& self = view->self();
    const bool spare = self.role == Role::kPrimary && self.slot_count == 0 &&
                       self.voting != Voting::kWitness && view->open_slots().HasNoMarks();
    const NodeView* needy =
        spare && !placed ? ShortOfCopies(*view, node.options().min_copies) : nullptr;
    if (needy != nullptr) placed = node.Replicate(needy->id).ok();
  }
}

std::vector<Name> ResetOtherClusters(Cluster& cluster) {
  const std::optional<Name> leading = LeadingMember(cluster);
  if (!leading) return {};
  const uint64_t id = cluster.node(*leading).view()->record()->cluster_id;
  const bool has_members = cluster.node(*leading).PlanRecovery().ok();
  std::vector<Name> reset;
  std::shared_ptr<const ClusterView> view;
  for (const Name& name : cluster.names()) {
    const RecordStatus* record = RecordOf(cluster, name, view);
    const bool runs = cluster.Running(name) && !cluster.Paused(name);
    if (!runs || (record != nullptr && record->cluster_id == id && has_members)) continue;
    if (record == nullptr && view->slots().AssignedCount() == 0 && has_members) continue;
    if (cluster.node(name).Reset(ResetMode::kHard).ok()) reset.push_back(name);
  }
  return reset;
}

SlotSet AssignUnowned(Cluster& cluster, SlotSet slots) {
  const std::optional<Name> leading = LeadingMember(cluster);
  if (!leading) return {};
  const std::shared_ptr<const ClusterView> view = cluster.node(*leading).view();
  for (const NodeView* owner : view->slot_owners()) slots.Remove(view->slots().SlotsOf(owner->id));
  if (slots.Empty()) return {};
  for (const Name& name : cluster.names()) {
    if (cluster.Running(name) && view->Find(cluster.IdOf(name)) != nullptr &&
        cluster.node(name).AddSlots(slots).ok())
      return slots;
  }
  return {};
}

void GiveUp(const RecoveryPlan& plan, const Cluster& cluster, Workload& workload) {
  for (const RecoveryPlan::Shard& shard : plan.shards)
    workload.OnSlotsReassigned(shard.slots, kTaint);
  for (const Name& name : cluster.names()) {
    if (!cluster.Running(name)) continue;
    const ShardId own = cluster.node(name).view()->self().shard;
    const NodeId id = cluster.IdOf(name);
    const SlotSet slots = cluster.node(name).view()->slots().SlotsOf(id);
    const auto loses = [&](const RecoveryPlan::Shard& shard) {
      return shard.slots.Intersects(slots);
    };
    if (std::ranges::any_of(plan.shards, loses)) workload.OnOverruled(name);
    const bool named = std::ranges::contains(plan.shards, own, &RecoveryPlan::Shard::id);
    if (named || !plan.lost_voters.empty()) workload.OnOverruled(name);
  }
}

}  // namespace clusterkit::sim
