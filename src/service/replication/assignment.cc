#include "service/replication/assignment.h"

#include <algorithm>
#include <utility>

#include "engine/hosted/hosting.h"
#include "model/zone.h"
#include "service/hosted/shared_links.h"

namespace clusterkit {
namespace {

const record::Content& MetadataOf(const ClusterView& view) {
  return *view.record()->hosting->version->content;
}

ShardMembers::Replica ReplicaOf(const NodeId& id, const record::Row& row, const ClusterView& view) {
  ShardMembers::Replica replica;
  replica.id = id;
  replica.process = record::ReplicaAt(id, row.shard);
  replica.shard = row.shard;
  replica.term = row.term;
  if (id == row.primary) {
    replica.role = Role::kPrimary;
  } else {
    replica.primary = row.primary;
  }
  if (const NodeView* node = view.Find(replica.process)) {
    replica.health = node->health;
    replica.no_failover = node->no_failover;
    replica.zone = ZoneKey(node->details);
    replica.address = CopiesEndpoint(*node);
  }
  return replica;
}

std::vector<ShardAssignment::Relative> RelativesOf(const record::Row& own,
                                                   const ClusterView& view) {
  const record::Content& content = MetadataOf(view);
  std::vector<ShardAssignment::Relative> relatives;
  for (const record::Row& row : content.rows) {
    const bool related = &row == &own || row.parent == own.shard || row.shard == own.parent;
    if (!related || !content.IsHosted(row.primary)) continue;
    const ShardMembers::Replica primary = ReplicaOf(row.primary, row, view);
    const Endpoint& at = primary.address;
    relatives.push_back({row.shard, row.slots, primary.id,
                         at.host.empty() ? at : ReplicaAddress(row.shard, at), primary.health});
  }
  for (const record::Member& member : content.hosted) {
    const auto found =
        std::ranges::find(relatives, member.shard, &ShardAssignment::Relative::shard);
    const NodeView* node = found != relatives.end() ? view.Find(record::NodeOf(member)) : nullptr;
    if (node == nullptr) continue;
    found->lives = found->lives || node->health != Health::kFail;
    found->online += node->health == Health::kOnline ? 1 : 0;
  }
  return relatives;
}

}  // namespace

ShardAssignment ShardAssignment::OfRow(std::shared_ptr<const ClusterView> view,
                                       const ShardId& shard, int min_copies, bool misses_data) {
  const record::Content& content = MetadataOf(*view);
  const record::Row& own = *content.Find(shard);
  ShardAssignment assigned;
  assigned.self = ReplicaOf(record::ReplicaAt(view->self().id, shard), own, *view);
  for (const record::Member& member : content.hosted) {
    if (member.shard == shard) assigned.replicas.push_back(ReplicaOf(member.seat.node, own, *view));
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
  assigned.open = ReplicaOf(own.primary, own, *view).health != Health::kFail;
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
  const record::Content& content = MetadataOf(*view);
  const std::optional<ShardId> shard = ShardOf(slot);
  const record::Row* row = shard ? content.Find(*shard) : nullptr;
  if (row == nullptr) {
    // Several splits may have passed the slot on while a request was queued here.
    const auto found = std::ranges::find_if(content.rows, [&](const record::Row& other) {
      return other.slots.Contains(slot) && content.IsHosted(other.primary);
    });
    if (found == content.rows.end()) return std::nullopt;
    row = &*found;
  }
  const NodeView* node = view->Find(record::ReplicaAt(row->primary, row->shard));
  return node != nullptr ? node->client : Endpoint();
}

std::optional<NodeId> ShardAssignment::TargetOf(SlotId slot) const {
  for (const record::Export& entry : exports) {
    const Relative* target = entry.slots.Contains(slot) ? FindRelative(entry.to) : nullptr;
    if (target != nullptr) return target->primary;
  }
  return std::nullopt;
}

}  // namespace clusterkit
