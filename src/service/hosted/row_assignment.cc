#include "service/hosted/row_assignment.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "model/zone.h"
#include "service/hosted/shared_links.h"

namespace clusterkit {

RowAssignment::RowAssignment(std::shared_ptr<const ClusterView> view, const ShardId& shard,
                             int min_copies, bool misses_data)
    : view_(std::move(view)) {
  const record::Row& own = *content().Find(shard);
  for (const record::Row& row : content().rows) {
    const bool kin = &row == &own || row.parent == shard || row.shard == own.parent;
    if (kin && content().IsHosted(row.primary)) kin_.push_back(&row);
  }
  self = ReplicaOf(record::ReplicaAt(view_->self().id, shard), own);
  for (const record::Member& member : content().hosted) {
    if (member.shard == shard) replicas.push_back(ReplicaOf(member.seat.node, own));
  }
  recorded_min_copies =
      static_cast<int>(std::min<uint64_t>(min_copies, std::max<uint64_t>(own.most_copies, 1)));
  if (self.role == Role::kPrimary) {
    slots = own.slots;
    slot_count = own.slots.Count();
  }
  for (const record::Export& entry : own.exports) exporting.Add(entry.slots);
  permanent = true;
  backup = own.BackupToLoad();
  data_missing = misses_data;
  // Requests wait for a successor, instead of being sent to a primary that has failed.
  if (ReplicaOf(own.primary, own).health != Health::kFail) access = Access::kAll;
  const auto& leases = view_->record()->hosting->leases;
  const auto held = leases.find(shard);
  token = content().token_base + own.config_epoch.value;
  lease =
      held != leases.end() && !data_missing ? held->second.lease : std::make_shared<ServeLease>();
}

ShardMembers::Replica RowAssignment::ReplicaOf(const NodeId& id, const record::Row& row) const {
  Replica replica;
  replica.id = id;
  replica.process = record::ReplicaAt(id, row.shard);
  replica.shard = row.shard;
  replica.term = row.term;
  if (id == row.primary) {
    replica.role = Role::kPrimary;
  } else {
    replica.primary = row.primary;
  }
  if (const NodeView* node = view_->Find(replica.process)) {
    replica.health = node->health;
    replica.no_failover = node->no_failover;
    replica.zone = ZoneKey(node->details);
    replica.address = CopiesEndpoint(*node);
  }
  return replica;
}

std::optional<ShardAssignment::Primary> RowAssignment::PrimaryOf(const ShardId& shard) const {
  const auto row = std::ranges::find(kin_, shard, &record::Row::shard);
  if (row == kin_.end()) return std::nullopt;
  const Replica primary = ReplicaOf((*row)->primary, **row);
  const Endpoint& at = primary.address;
  return Primary{primary.id, at.host.empty() ? at : ReplicaAddress(shard, at), primary.health,
                 !(*row)->slots.Empty()};
}

ShardAssignment::Census RowAssignment::CensusOf(const ShardId& shard) const {
  Census census;
  if (!std::ranges::contains(kin_, shard, &record::Row::shard)) return census;
  for (const record::Member& member : content().hosted) {
    const NodeView* node = member.shard == shard ? view_->Find(record::NodeOf(member)) : nullptr;
    if (node == nullptr) continue;
    census.lives = census.lives || node->health != Health::kFail;
    census.online += node->health == Health::kOnline ? 1 : 0;
  }
  return census;
}

const record::Row* RowAssignment::RowWith(SlotId slot) const {
  const auto found = std::ranges::find_if(
      kin_, [slot](const record::Row* row) { return row->slots.Contains(slot); });
  return found != kin_.end() ? *found : nullptr;
}

std::optional<ShardId> RowAssignment::ShardOf(SlotId slot) const {
  const record::Row* row = RowWith(slot);
  return row != nullptr ? std::optional(row->shard) : std::nullopt;
}

std::optional<Endpoint> RowAssignment::ServerOf(SlotId slot) const {
  const record::Row* row = RowWith(slot);
  if (row == nullptr) {
    // Several splits may have passed the slot on while a request was queued here.
    const auto found = std::ranges::find_if(content().rows, [&](const record::Row& other) {
      return other.slots.Contains(slot) && content().IsHosted(other.primary);
    });
    if (found == content().rows.end()) return std::nullopt;
    row = &*found;
  }
  const NodeView* node = view_->Find(record::ReplicaAt(row->primary, row->shard));
  return node != nullptr ? node->client : Endpoint();
}

std::optional<NodeId> RowAssignment::PeerOf(SlotId slot) const {
  if (self.role != Role::kPrimary) return std::nullopt;
  for (const record::Export& entry : content().Find(self.shard)->exports) {
    const record::Row* target = entry.slots.Contains(slot) ? content().Find(entry.to) : nullptr;
    if (target != nullptr) return target->primary;
  }
  return std::nullopt;
}

}  // namespace clusterkit
