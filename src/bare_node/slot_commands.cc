#include "bare_node/slot_commands.h"

#include <algorithm>
#include <utility>

#include "bare_node/bare_node.h"
#include "base/status_macros.h"
#include "membership/own_role.h"
#include "metadata/store.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {
namespace {

using Kind = MetadataCommand::Kind;
using From = CommandQueue::From;

bool Imports(const OpenSlots& open) {
  return std::ranges::any_of(open.marks(), [](const auto& mark) {
    return mark.second.direction == SlotMigration::kImporting;
  });
}

}  // namespace

SlotCommands::SlotCommands(const BareParts& parts, MetadataStore& metadata, CommandQueue& queue)
    : Part(parts),
      node_(parts.node),
      shard_(parts.shard),
      role_(parts.role),
      moves_(parts.moves),
      metadata_(metadata),
      queue_(queue) {}

absl::Status SlotCommands::AddSlots(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(role_.CheckMayOwnSlots());
  SlotSet others = slots;
  others.Remove(unbound_);
  CLUSTERKIT_RETURN_IF_ERROR(SlotMap(table_.slots()).Assign(others, table_.self_id()));
  CLUSTERKIT_RETURN_IF_ERROR(
      queue_.Add({others == slots ? Kind::kAddSlots : Kind::kTakeSlots, slots}));
  unbound_.Remove(slots);
  return absl::OkStatus();
}

absl::Status SlotCommands::RemoveSlots(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(SlotMap(table_.slots()).Unassign(slots));
  const SlotSet own = Common(slots, table_.OwnSlots());
  if (!own.Empty()) CLUSTERKIT_RETURN_IF_ERROR(queue_.Add({Kind::kRemoveSlots, own}));
  if (own != slots) {
    SlotSet others = slots;
    others.Remove(own);
    table_.EditSlots(others).Unassign(others).IgnoreError();
    hidden_until_ = now_ + options_.PingInterval();
  }
  unbound_.Add(slots);
  return absl::OkStatus();
}

absl::Status SlotCommands::CompleteImport(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(role_.CheckMayOwnSlots());
  return queue_.Add({Kind::kTakeSlots, slots});
}

absl::Status SlotCommands::FinishImport(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(role_.CheckMayOwnSlots());
  SlotSet open = metadata_.content().orphaned;
  for (const ShardDescriptor& source : metadata_.content().shards) {
    for (const Export& entry : source.exports) {
      if (entry.to == self().shard) open.Add(entry.slots);
    }
  }
  open = Common(open, slots);
  open.Remove(queue_.SlotsWaiting(Kind::kFinishImport));
  if (open.Empty()) return absl::OkStatus();
  return queue_.Add({Kind::kFinishImport, open, {}, metadata_.applied().stamp.number}, From::kNode);
}

absl::Status SlotCommands::BindSlots(const SlotSet& slots, const NodeId& owner) {
  CLUSTERKIT_RETURN_IF_ERROR(moves_.CheckNewOwner(owner));
  if (owner == table_.self_id()) return CompleteImport(slots);
  // redis-cli's fix removes a slot from this node's view, and then names its owner.
  if (slots.Intersects(unbound_)) hidden_until_ = now_;
  const SlotSet own = Common(slots, table_.OwnSlots());
  return own.Empty() ? absl::OkStatus() : queue_.Add({Kind::kGiveSlots, own, owner});
}

void SlotCommands::Replicate(const NodeId& primary, RoleChanged::Cause cause) {
  const From from = cause == RoleChanged::Cause::kCommand ? From::kOperator : From::kNode;
  const KnownNode* node = table_.Find(primary);
  const bool possible = node != nullptr && node->shard != self().shard;
  if (possible && !IsPrimary() && !node_.MayDropCopy()) {
    if (from == From::kOperator) shard_.copy_exit.Follow(primary);
    return;
  }
  shard_.copy_exit.Follow(std::nullopt);
  if (!possible) return;
  move_cause_ = cause;
  queue_.Add({Kind::kReplicate, {}, primary, shard_.copy.status().copy}, from).IgnoreError();
}

// --- What follows by itself ----------------------------------------------------------------------

void SlotCommands::OnCron() {
  if (const std::optional<NodeId> next = shard_.copy_exit.next_primary()) {
    return Replicate(*next, RoleChanged::Cause::kCommand);
  }
  const std::optional<NodeId> orphan = shard_.migration.Evaluate(View(), now_);
  if (orphan && !queue_.Has(Kind::kReplicate)) Replicate(*orphan, RoleChanged::Cause::kOrphan);
}

// A shard that has lost its last slot follows the shard that took the slot, as in Redis.
void SlotCommands::FollowSuccessor() {
  const ShardDescriptor* shard = metadata_.own_shard();
  const KnownNode* successor = table_.Find(*successor_);
  if (shard == nullptr || !shard->slots.Empty() || successor == nullptr ||
      successor->shard == shard->id || !options_.allow_replica_migration) {
    return successor_.reset();
  }
  if (IsPrimary() && queue_.empty() && !Imports(*shard_.slot_marks.open())) {
    Replicate(*std::exchange(successor_, std::nullopt), RoleChanged::Cause::kReplaced);
  }
}

std::optional<MetadataCommand> SlotCommands::Advance() {
  if (std::ranges::contains(queue_.EndFinished(), Kind::kReplicate))
    move_cause_ = RoleChanged::Cause::kPrimaryReplaced;
  if (successor_) FollowSuccessor();
  return queue_.Next();
}

}  // namespace clusterkit::metadata
