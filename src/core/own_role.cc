// What this node is: a primary or a replica, and of which shard. All that changes it is here, and
// what any such change means for the other parts is one list, BeginRole().

#include <utility>
#include <variant>

#include "core/impl.h"

namespace clusterkit {

// The table says already what we are; what follows from what we were ends here. `data_kept`: the
// data of this node is of the shard that it belongs to now.
void NodeCore::Impl::BeginRole(bool data_kept, SlotMigrationChanged::Cause cause) {
  // Nobody serves from a view that shows the old role.
  serving_.OnNewRole(now_);
  extras_changed_ = true;
  // The host spoke of the slots that we owned.
  data_guard_.OnNewRole();
  copy_sets_.OnNewRole();
  copy_exit_.OnNewRole();
  EmitAll(slot_marks_.OnNewRole(cause));
  copy_.OnNewRole(data_kept);
  coordinator_.OnOwnProgress(copy_.progress(), copy_.current_at());
  saves_.Want(/*sync=*/true);
  announce_ = true;
}

void NodeCore::Impl::BecomeReplica(const NodeId& primary, RoleChanged::Cause cause) {
  const KnownNode& leader = *table_.Find(primary);
  const ShardId shard = leader.shard.IsZero() ? self().shard : leader.shard;
  // Of a leader whose shard we do not know yet nothing says that our data is of its kind.
  const bool shard_changed = leader.shard.IsZero() || shard != self().shard;
  KnownNode& me = table_.Edit(table_.self_id(), /*config=*/true);
  me.role = Role::kReplica;
  me.primary = primary;
  me.shard = shard;
  if (shard_changed) me.term = Epoch{};
  BeginRole(/*data_kept=*/!shard_changed, SlotMigrationChanged::Cause::kDemoted);
  Emit(RoleChanged{cause, table_.self_id(), Role::kReplica, primary, shard_changed,
                   table_.ConfigEpochOf(primary)});
}

void NodeCore::Impl::Apply(const Promote& step) {
  Emit(ElectionEnded{ElectionEnded::How::kWon, step.epoch, step.votes, step.needed,
                     step.before.in_sync, step.before.unclean});
  const Epoch from = self().config_epoch;
  const PeerFacts& said = table_.facts(step.primary);
  const bool was_admitted = said.heard && said.claims_slots && !said.abstaining;
  KnownNode& me = table_.Edit(table_.self_id(), /*config=*/true);
  me.role = Role::kPrimary;
  me.primary.reset();
  me.config_epoch = step.epoch;
  // Once a shard has had a term, each leader of it needs a later one.
  if (options_.safe_writes || me.term.value != 0) me.term = step.epoch;
  epoch_.Adopt(step.epoch);
  const SlotSet moved = table_.Heritage(step.primary);
  table_.EditSlots().Bind(moved, table_.self_id());
  BeginRole(/*data_kept=*/true, SlotMigrationChanged::Cause::kPromoted);
  copy_.BeginHistory(step.epoch);
  if (step.asked) copy_sets_.OnElected(step.epoch, step.before);
  EmitAll(slot_marks_.Adopt(table_.facts(step.primary).open_slots, table_.self_id()));
  if (moved.Empty() && !View().slot_owners().empty()) {
    // Nobody needs this shard any more. Before a restart this node may have known that.
    empty_shard_.OnLastSlotTaken(View().slot_owners().front()->id);
  }
  coordinator_.OnPromoted({step.primary, /*elected=*/step.asked.has_value(), was_admitted});
  if (step.asked) serving_.OnElected(*step.asked);
  ask_voters_ = true;
  Emit(ConfigEpochChanged{ConfigEpochChanged::Cause::kElection, from, step.epoch, std::nullopt});
  SlotsRebound rebound;
  moved.ForEach([&](SlotId slot) {
    rebound.changes.push_back({slot, step.primary, table_.self_id()});
  });
  Emit(RoleChanged{RoleChanged::Cause::kElected, table_.self_id(), Role::kPrimary, std::nullopt,
                   false, step.epoch});
  Emit(std::move(rebound));
}

void NodeCore::Impl::Apply(const KeepPlace& step) {
  Emit(ElectionEnded{ElectionEnded::How::kWon, step.epoch, step.votes, step.needed,
                     step.before.in_sync, step.before.unclean});
  KnownNode& me = table_.Edit(table_.self_id(), /*config=*/true);
  if (options_.safe_writes || me.term.value != 0) me.term = step.epoch;
  saves_.Want(/*sync=*/true);
  announce_ = true;  // Replicas confirm what they have under this term.
  // The config epoch may have been raised meanwhile.
  if (step.epoch > self().config_epoch) {
    SetOwnEpoch(step.epoch, ConfigEpochChanged::Cause::kElection, std::nullopt);
  }
  copy_sets_.OnElected(step.epoch, step.before);
}

// Everybody is forgotten, so what was agreed with others ends. A move of slots ends in Settle(), as
// whenever its target is forgotten.
absl::Status NodeCore::Impl::Reset(ResetMode mode, Instant now) {
  Begin(now);
  const bool was_replica = !IsPrimary();
  Apply(handover_.GiveUp());
  for (const auto& invitation : membership_.TakeAll()) Emit(MeetFailed{invitation.bus});
  for (LinkId link : links_.All()) CloseLink(link);
  for (const ElectionStep& step : coordinator_.Resign(View())) {
    std::visit([this](const auto& decided) { Apply(decided); }, step);
  }
  for (const NodeId& peer : table_.Peers()) RemoveNode(peer, std::nullopt);
  membership_.LiftBans();
  KnownNode me = self();
  me.role = Role::kPrimary;
  me.primary.reset();
  // A shard with a term may have sets of copies, and a successor may go on with them. If this node
  // kept the shard's id and got other slots, two primaries would replace each other's sets.
  const bool leaves_shard = was_replica || me.term.value != 0 || options_.safe_writes;
  if (leaves_shard || mode == ResetMode::kHard) {
    me.shard = ShardId::Random(rng_);
    me.term = Epoch{};
  }
  std::optional<VoteLedgerState> ledger = coordinator_.state();
  ledger->voter = {};  // This node is a new voter in whichever cluster it meets next.
  if (mode == ResetMode::kHard) {
    causes_.Forget(me.id);
    me.id = NodeId::Random(rng_);
    me.config_epoch = Epoch{};
    epoch_.Reset();
    ledger.reset();
    incarnation_ = rng_.Next() | 1;
  }
  table_ = NodeTable(me);
  coordinator_ = FailoverCoordinator(options_, voter_sets_, std::move(ledger), now_);
  BeginRole(/*data_kept=*/false, SlotMigrationChanged::Cause::kCommand);
  Emit(RoleChanged{RoleChanged::Cause::kCommand, me.id, Role::kPrimary, std::nullopt, was_replica,
                   me.config_epoch});
  Apply(handover_.EndDeparture(absl::CancelledError("this node was reset")));
  Settle();
  return absl::OkStatus();
}

}  // namespace clusterkit
