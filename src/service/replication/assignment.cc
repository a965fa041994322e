#include "service/replication/assignment.h"

#include <algorithm>
#include <utility>

#include "metadata/hosting.h"
#include "service/shards/shared_links.h"
#include "view/zone.h"

namespace clusterkit {
namespace {

const metadata::Content& MetadataOf(const ClusterView& view) {
  return *view.record()->hosting->version->content;
}

ShardMembers::Replica ReplicaOf(const NodeId& id, const metadata::ShardDescriptor& shard,
                                const ClusterView& view) {
  ShardMembers::Replica replica;
  replica.id = id;
  replica.shard = shard.id;
  replica.term = shard.term;
  if (id == shard.primary) {
    replica.role = Role::kPrimary;
  } else {
    replica.primary = shard.primary;
  }
  if (const NodeView* node = view.Find(id)) {
    replica.health = node->health;
    replica.no_failover = node->no_failover;
    replica.zone = ZoneKey(node->details);
    replica.address = CopiesEndpoint(*node);
  }
  return replica;
}

std::vector<ShardAssignment::Relative> RelativesOf(const metadata::ShardDescriptor& own,
                                                   const ClusterView& view) {
  const metadata::Content& content = MetadataOf(view);
  std::vector<ShardAssignment::Relative> relatives;
  for (const metadata::ShardDescriptor& shard : content.shards) {
    const bool related = &shard == &own || shard.parent == own.id || shard.id == own.parent;
    if (!related || !shard.hosted) continue;
    const ShardMembers::Replica primary = ReplicaOf(shard.primary, shard, view);
    const Endpoint& at = primary.address;
    ShardAssignment::Relative& relative =
        relatives.emplace_back(shard.id, shard.slots, primary.id,
                               at.host.empty() ? at : ReplicaAddress(shard.id, at), primary.health);
    for (const metadata::Replica& replica : content.ReplicasOf(shard.id)) {
      const NodeView* node = view.Find(replica.id.node);
      if (node == nullptr) continue;
      relative.lives = relative.lives || node->health != Health::kFail;
      relative.online += node->health == Health::kOnline ? 1 : 0;
    }
  }
  return relatives;
}

}  // namespace

ShardAssignment ShardAssignment::FromMetadata(std::shared_ptr<const ClusterView> view,
                                              const ShardId& shard, int min_copies,
                                              bool misses_data) {
  const metadata::Content& content = MetadataOf(*view);
  const metadata::ShardDescriptor& own = *content.Find(shard);
  ShardAssignment assigned;
  assigned.self = ReplicaOf(view->self().id, own, *view);
  for (const metadata::Replica& replica : content.ReplicasOf(shard))
    assigned.replicas.push_back(ReplicaOf(replica.id.node, own, *view));
  assigned.recorded_min_copies =
      static_cast<int>(std::min<uint64_t>(min_copies, std::max<uint64_t>(own.most_copies, 1)));
  if (assigned.self.role == Role::kPrimary) {
    assigned.slots = own.slots;
    assigned.slot_count = own.slots.Count();
    assigned.exports = own.exports;
  }
  assigned.relatives = RelativesOf(own, *view);
  assigned.backup = own.BackupToLoad();
  assigned.data_missing = misses_data;
  assigned.primary_alive = ReplicaOf(own.primary, own, *view).health != Health::kFail;
  assigned.token = content.token_base + own.config_epoch.value;
  const auto& leases = view->record()->hosting->leases;
  const auto held = leases.find(shard);
  assigned.lease =
      held != leases.end() && !misses_data ? held->second.lease : std::make_shared<ServeLease>();
  assigned.view = std::move(view);
  return assigned;
}

const ShardAssignment::Relative* ShardAssignment::FindRelative(const ShardId& shard) const {
  const auto found = std::ranges::find(relatives, shard, &Relative::shard);
  return found != relatives.end() ? &*found : nullptr;
}

std::optional<ShardId> ShardAssignment::ShardOf(SlotId slot) const {
  const auto found = std::ranges::find_if(
      relatives, [slot](const Relative& relative) { return relative.slots.Contains(slot); });
  return found != relatives.end() ? std::optional(found->shard) : std::nullopt;
}

std::optional<Endpoint> ShardAssignment::ServerOf(SlotId slot) const {
  const NodeView* owner = view->OwnerOf(slot);
  return owner != nullptr ? std::optional(owner->client) : std::nullopt;
}

bool ShardAssignment::MayClaim(const metadata::ReplicaId& replica, SlotId slot) const {
  const Relative* target = FindRelative(replica.shard);
  return target != nullptr && target->primary == replica.node &&
         std::ranges::any_of(exports, [&](const metadata::Export& entry) {
           return entry.to == replica.shard && entry.slots.Contains(slot);
         });
}

}  // namespace clusterkit
