#include "bare_node/own_role.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "bare_node/own_shard.h"
#include "membership/connections.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/protocol.h"

namespace clusterkit {

OwnRole::OwnRole(const Parts& parts)
    : Part(parts),
      process_(parts.process),
      shard_(parts.shard),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      effects_(parts.effects),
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
  shard_.copy.BeginHistory(config_epoch);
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
  shard_.copy_sets.OnNewRole();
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
  OnDeparture(shard_.handover.EndDeparture(absl::CancelledError("this node was reset")));
}

void OwnRole::OnDeparture(Handover::End end) {
  if (end.gone) {
    shard_.serving.Revoke();
    for (LinkId link : connections_.links().All()) {
      if (end.gone == Departure::kLeave) {
        connections_.Say(link, Goodbye{Goodbye::Reason::kLeaving, "leaves the cluster"});
      }
      connections_.Close(link);
    }
    process_.gone = true;
  }
  effects_.Carry(std::move(end.effects));
}

Handover::Situation OwnRole::HandoverSituation() {
  const bool confirmed = protocol_->Confirmed();
  return {table_,
          View(),
          shard_.copy.status(),
          shard_.copy_sets.copies()->agreed,
          protocol_->AcceptedSet(),
          confirmed,
          now_};
}

void OwnRole::AdvanceDeparture(const Ties& ties) {
  const bool copy_needed = ties.hosts || (shard_.handover.leaving() && !IsPrimary() &&
                                          !ties.copy_released && !MayDropCopy());
  const bool news = ties.held || heartbeats_.announcing() || outbox_.saves().SyncPending();
  OnDeparture(shard_.handover.AdvancePrimary(HandoverSituation(), news, copy_needed, ties.votes));
}

absl::Status OwnRole::CheckMayOwnSlots() const {
  if (!IsPrimary()) return absl::FailedPreconditionError("a replica cannot own slots");
  if (options_.voting != Voting::kWitness) return absl::OkStatus();
  return absl::FailedPreconditionError("a witness cannot own slots");
}

// Whether safe writes may depend on the copy of this replica.
bool OwnRole::HasSafeCopy() const {
  return options_.safe_writes && shard_.copy.status().copy != 0 && self().term.value != 0 &&
         shard_.copy.progress().synced;
}

// Returns whether this node may drop its data now. If not, the node asks to leave the in-sync set.
bool OwnRole::MayDropCopy() {
  const bool led = self().primary && table_.Find(*self().primary) != nullptr;
  if (!HasSafeCopy() || !led) return true;
  if (!shard_.copy_exit.Asks(now_)) heartbeats_.Announce();
  return shard_.copy_exit.MayGo(now_);
}

// Sends this replica's progress to its siblings and the voters, which compare it in elections.
void OwnRole::SendProgress(bool final) {
  if (IsPrimary() || !self().primary || !shard_.copy.OnTelling(final)) return;
  const ProgressReport report{*self().primary, final};
  const ClusterView& view = View();
  std::vector<NodeId> receivers = view.voters();
  for (const NodeView* node : view.shard_nodes()) {
    const bool sibling = node->role == Role::kReplica && node->shard == self().shard;
    if (sibling && !view.IsVoter(node->id)) receivers.push_back(node->id);
  }
  std::ranges::sort(receivers);
  for (const NodeId& id : receivers) {
    if (id != table_.self_id() && id != *self().primary) outbox_.SendTo(id, report);
  }
}

// Ends whatever depended on the old role; the table already shows the new role. `data_kept` says
// that this node's data belongs to the node's present shard.
void OwnRole::Begin(bool data_kept, SlotMigrationChanged::Cause cause) {
  // No request may be served from a view that shows the old role.
  shard_.serving.Revoke();
  // The host's last report about its data concerned the slots of the old role.
  shard_.data_guard.OnNewRole();
  shard_.copy_sets.OnNewRole();
  shard_.copy_exit.OnNewRole();
  effects_.Carry(shard_.slot_marks.OnNewRole(cause));
  shard_.copy.OnNewRole(data_kept);
  protocol_->OnNewRole();
  heartbeats_.Announce();
}

}  // namespace clusterkit
