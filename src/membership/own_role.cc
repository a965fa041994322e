#include "membership/own_role.h"

#include <utility>

#include "membership/heartbeats.h"
#include "membership/job.h"
#include "membership/outbox.h"
#include "membership/protocol.h"

namespace clusterkit {

OwnRole::OwnRole(const Parts& parts)
    : Part(parts),
      process_(parts.process),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      protocol_(parts.protocol) {}

void OwnRole::BecomeReplica(const NodeId& primary, RoleChanged::Cause cause) {
  const KnownNode& leader = *table_.Find(primary);
  const ShardId shard = leader.shard.IsZero() ? self().shard : leader.shard;
  // If the leader's shard is not known yet, this node's data may not belong to that shard.
  const bool shard_changed = leader.shard.IsZero() || shard != self().shard;
  KnownNode& me = table_.Edit(table_.self_id(), /*config=*/true);
  me.role = Role::kReplica;
  me.primary = primary;
  me.shard = shard;
  if (shard_changed) me.term = Epoch{};
  Begin(/*data_kept=*/!shard_changed, SlotMigrationChanged::Cause::kDemoted);
  Emit(RoleChanged{cause, table_.self_id(), Role::kReplica, primary, shard_changed,
                   table_.ConfigEpochOf(primary)});
}

void OwnRole::FollowIfDue() {
  const auto due = std::exchange(due_, std::nullopt);
  // The same message may have told this node to forget that primary.
  if (due && table_.Find(due->first) != nullptr) BecomeReplica(due->first, due->second);
}

void OwnRole::BecomePrimary(Epoch config_epoch, Epoch term) {
  KnownNode& me = table_.Edit(table_.self_id(), /*config=*/true);
  me.role = Role::kPrimary;
  me.primary.reset();
  me.config_epoch = config_epoch;
  me.term = term;
  epoch_.Adopt(config_epoch);
  Begin(/*data_kept=*/true, SlotMigrationChanged::Cause::kPromoted);
}

void OwnRole::SetTerm(Epoch term) { table_.Edit(table_.self_id(), /*config=*/true).term = term; }

void OwnRole::SetConfigEpoch(Epoch epoch, ConfigEpochChanged::Cause cause,
                             std::optional<NodeId> other) {
  const Epoch from = self().config_epoch;
  epoch_.Adopt(epoch);
  table_.Edit(table_.self_id(), /*config=*/true).config_epoch = epoch;
  if (!IsPrimary()) outbox_.SaveFirst();  // Outbox sees only the epoch of a primary.
  heartbeats_.Announce();
  Emit(ConfigEpochChanged{cause, from, epoch, other});
}

void OwnRole::RenameShard(const ShardId& shard) {
  table_.Edit(table_.self_id(), /*config=*/true).shard = shard;
  outbox_.SaveLater();
  heartbeats_.Announce();
}

void OwnRole::FoundShard() {
  KnownNode& me = table_.Edit(table_.self_id(), /*config=*/true);
  me.shard = ShardId::Random(process_.rng);
  me.term = Epoch{};
  heartbeats_.Announce();
}

void OwnRole::Reset(ResetMode mode, absl::FunctionRef<void()> between) {
  const bool was_replica = !IsPrimary();
  KnownNode me = self();
  me.role = Role::kPrimary;
  me.primary.reset();
  // A shard with a term may have in-sync sets, and a successor may go on with them. If this node
  // kept the shard's id and got other slots, two primaries would replace each other's sets.
  const bool leaves_shard = was_replica || me.term.value != 0 || options_.safe_writes;
  if (leaves_shard || mode == ResetMode::kHard) {
    me.shard = ShardId::Random(process_.rng);
    me.term = Epoch{};
  }
  if (mode == ResetMode::kHard) {
    telemetry_.Forget(me.id);
    me.id = NodeId::Random(process_.rng);
    me.config_epoch = Epoch{};
    epoch_.Reset();
    process_.incarnation = process_.rng.Next() | 1;
  }
  table_ = NodeTable(me, table_.edits());
  between();
  outbox_.SaveFirst();  // All peers are forgotten, even if the role is the same.
  Begin(/*data_kept=*/false, SlotMigrationChanged::Cause::kCommand);
  Emit(RoleChanged{RoleChanged::Cause::kCommand, me.id, Role::kPrimary, std::nullopt, was_replica,
                   me.config_epoch});
  job_->EndDeparture(absl::CancelledError("this node was reset"));
}

absl::Status OwnRole::CheckMayOwnSlots() const {
  if (!IsPrimary()) return absl::FailedPreconditionError("a replica cannot own slots");
  if (options_.voting != Voting::kWitness) return absl::OkStatus();
  return absl::FailedPreconditionError("a witness cannot own slots");
}

// Ends whatever depended on the old role; the table already shows the new role. `data_kept` says
// that this node's data belongs to the node's present shard.
void OwnRole::Begin(bool data_kept, SlotMigrationChanged::Cause cause) {
  // No request may be served from a view that shows the old role.
  serving_.Revoke();
  job_->OnNewRole(data_kept, cause);
  protocol_->OnNewRole();
  heartbeats_.Announce();
}

}  // namespace clusterkit
