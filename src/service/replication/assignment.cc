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
  replica.process = metadata::ReplicaAt(id, shard.id);
  replica.shard = shard.id;
  replica.term = shard.term;
  if (id == shard.primary) {
    replica.role = Role::kPrimary;
  } else {
    replica.primary = shard.primary;
  }
  if (const NodeView* node = view.Find(replica.process)) {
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
    if (!related || !content.IsHosted(shard.primary)) continue;
    const ShardMembers::Replica primary = ReplicaOf(shard.primary, shard, view);
    const Endpoint& at = primary.address;
    relatives.push_back({shard.id, shard.slots, primary.id,
                         at.host.empty() ? at : ReplicaAddress(shard.id, at), primary.health});
  }
  for (const metadata::Member& member : content.hosted) {
    const auto found =
        std::ranges::find(relatives, member.shard, &ShardAssignment::Relative::shard);
    const NodeView* node = found != relatives.end() ? view.Find(metadata::NodeOf(member)) : nullptr;
    if (node == nullptr) continue;
    found->lives = found->lives || node->health != Health::kFail;
    found->online += node->health == Health::kOnline ? 1 : 0;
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
  assigned.self = ReplicaOf(metadata::ReplicaAt(view->self().id, shard), own, *view);
  for (const metadata::Member& member : content.hosted) {
    if (member.shard == shard) assigned.replicas.push_back(ReplicaOf(member.id.node, own, *view));
  }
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
  const metadata::Content& content = MetadataOf(*view);
  const std::optional<ShardId> shard = ShardOf(slot);
  const metadata::ShardDescriptor* descriptor = shard ? content.Find(*shard) : nullptr;
  if (descriptor == nullptr) {
    // Several splits may have passed the slot on while a request was queued here.
    const auto found =
        std::ranges::find_if(content.shards, [&](const metadata::ShardDescriptor& other) {
          return other.slots.Contains(slot) && content.IsHosted(other.primary);
        });
    if (found == content.shards.end()) return std::nullopt;
    descriptor = &*found;
  }
  const NodeView* node = view->Find(metadata::ReplicaAt(descriptor->primary, descriptor->id));
  return node != nullptr ? node->client : Endpoint();
}

std::optional<NodeId> ShardAssignment::TargetOf(SlotId slot) const {
  for (const metadata::Export& entry : exports) {
    const Relative* target = entry.slots.Contains(slot) ? FindRelative(entry.to) : nullptr;
    if (target != nullptr) return target->primary;
  }
  return std::nullopt;
}

}  // namespace clusterkit
