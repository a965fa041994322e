#include "bare_node/bare_participant.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "bare_node/bare_node.h"
#include "base/overloaded.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "membership/protocol.h"
#include "metadata/store.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {

BareParticipant::BareParticipant(const BareParts& parts, const ParticipantContext& context)
    : Participant(parts, context),
      parts_(parts),
      shard_(parts.shard),
      candidacy_(parts, metadata_),
      in_sync_(parts, metadata_, candidacy_, context.absences),
      exports_(parts, metadata_),
      slot_commands_(parts, metadata_, commands_) {}

// --- A version goes down -------------------------------------------------------------------------

// The node of a service is a bare node until Service::Start, and must not serve those slots itself.
SlotSet BareParticipant::SlotsToShow(const ShardDescriptor& shard) const {
  return shard.hosted ? SlotSet() : SlotSet(shard.slots);
}

void BareParticipant::Assume(SlotsRebound rebound, const SlotSet& lost) {
  const std::optional<NodeId> head = topology_.ShardHead();
  if (!lost.Empty()) parts_.moves.OnLost(lost);
  if (PlaceSelf()) candidacy_.OnWon();
  const ShardDescriptor* shard = metadata_.own_shard();
  for (const SlotRebind& change : rebound.changes) {
    if (shard != nullptr && shard->slots.Empty() && head && change.from == head &&
        metadata_.content().hosted.empty())
      slot_commands_.OnLastSlotTaken(change.to);
  }
  if (!rebound.changes.empty()) Emit(std::move(rebound));
  // A slot that the metadata gives to this shard never goes back, so its mark is needless.
  for (const OpenSlots::Group& group : shard_.slot_marks.open()->Groups()) {
    if (group.mark.direction != SlotMigration::kImporting) continue;
    parts_.effects.Carry(shard_.slot_marks.Close(Common(group.slots, table_.OwnSlots()),
                                                 SlotMigrationChanged::Cause::kOwnerMoved));
  }
}

bool BareParticipant::PlaceSelf() {
  const ShardDescriptor* shard = metadata_.own_shard();
  if (shard != nullptr && shard->primary == table_.self_id())
    return Lead(*shard, candidacy_.begins_history());
  shard_.copy_sets.OnNewRole();
  if (!metadata_.content().hosted.empty()) return false;  // The nodes of a service follow nobody.
  // A node that is no member keeps its data, and goes on following its shard.
  if (shard == nullptr && self().voting != Voting::kWitness)
    shard = metadata_.content().Find(self().shard);
  if (shard == nullptr && self().primary) shard = metadata_.content().ShardOf(*self().primary);
  if (shard != nullptr && shard->primary != table_.self_id())
    Follow(*shard, slot_commands_.move_cause());
  return false;
}

void BareParticipant::Follow(const ShardDescriptor& shard, RoleChanged::Cause move) {
  if (table_.Find(shard.primary) == nullptr) return;  // Beyond Options::max_nodes.
  if (self().primary != shard.primary || self().shard != shard.id) {
    using Cause = RoleChanged::Cause;
    Cause cause = IsPrimary() ? Cause::kReplaced : Cause::kPrimaryReplaced;
    if (self().shard != shard.id) cause = move;
    role_.BecomeReplica(shard.primary, cause);
  }
  // A greater term is that of a takeover which the switch to the metadata has not heard of.
  if (self().term == shard.term) return;
  role_.SetTerm(shard.term);
  heartbeats_.Announce();
}

bool BareParticipant::Lead(const ShardDescriptor& shard, bool new_history) {
  const bool holds = shard.elected_process == parts_.process.incarnation &&
                     shard.elected_copy == shard_.copy.status().copy && metadata_.admitted();
  const bool elected = holds && shard.term > self().term;
  const Epoch from = self().config_epoch;
  const bool promoted = !IsPrimary() || self().shard != shard.id;
  if (elected) {
    const int quorum = static_cast<int>(metadata_.applied().voters.votes()) / 2 + 1;
    Emit(ElectionEnded{ElectionEnded::How::kWon, shard.term, quorum, quorum, shard.in_sync,
                       shard.unclean});
  }
  if (promoted) Promote(shard);
  using Cause = ConfigEpochChanged::Cause;
  const bool rises = shard.config_epoch > self().config_epoch;
  const Cause other = new_history ? Cause::kDataLost : Cause::kImport;
  FollowEpochs(shard, elected ? Cause::kElection : other);
  if (promoted && !rises) {
    Emit(ConfigEpochChanged{ConfigEpochChanged::Cause::kElection, from, self().config_epoch, {}});
  }
  if (elected) {
    const CopySet& set = shard.in_sync;
    shard_.copy_sets.OnElected(shard.term, {!set.open(), set.tainted || shard.unclean});
  } else if (!holds) {
    shard_.copy_sets.OnNewRole();
  }
  return elected;
}

void BareParticipant::Promote(const ShardDescriptor& shard) {
  const std::optional<NodeId> former = self().primary;
  const bool other_shard = self().shard != shard.id;
  if (other_shard) role_.RenameShard(shard.id);
  role_.BecomePrimary(std::max(shard.config_epoch, self().config_epoch), shard.term);
  if (other_shard) {
    shard_.copy.OnNewRole(/*data_kept=*/false);
  } else if (former) {
    parts_.effects.Carry(
        shard_.slot_marks.Adopt(table_.facts(*former).open_slots, table_.self_id()));
    // The former primary may have called a move off since it last spoke to this node.
    SlotSet stay = shard.slots;
    for (const Export& entry : shard.exports) stay.Remove(entry.slots);
    parts_.effects.Carry(shard_.slot_marks.Close(stay, SlotMigrationChanged::Cause::kPromoted));
  }
  Emit(RoleChanged{RoleChanged::Cause::kElected, table_.self_id(), Role::kPrimary, std::nullopt,
                   other_shard, self().config_epoch});
}

// --- A report goes up ----------------------------------------------------------------------------

Requests BareParticipant::Decide() {
  candidacy_.OnHandover(shard_.handover.AdvanceReplica(parts_.node.HandoverSituation()));
  parts_.effects.Carry(shard_.slot_marks.Advance(table_, View(), now_));
  const bool confirmed = parts_.protocol->Confirmed();
  in_sync_.Guard(confirmed);
  // A slot that moved without its data would lose safe writes, and nothing would say so.
  if (!shard_.data_guard.active()) parts_.moves.Advance(confirmed);
  Requests requests;
  requests.elect = candidacy_.Advance(/*own_place=*/in_sync_.Advance());
  if (metadata_.admitted()) requests.in_sync = shard_.copy_sets.proposed();
  exports_.Advance();
  requests.exports = exports_.request();
  // A slot that an operator gives away right after its export must not count as seized.
  const std::optional<MetadataCommand> command = slot_commands_.Advance();
  if (!exports_.pending() || (command && command->kind != MetadataCommand::Kind::kGiveSlots))
    requests.command = command;
  return requests;
}

Participant::Standing BareParticipant::standing() const {
  return {.takes_over = candidacy_.takes_over(),
          .withholds_lease = candidacy_.WithholdsLease() || exports_.calls_off(),
          .awaits_exports = exports_.pending(),
          .at_rest = candidacy_.AtRest()};
}

Participant::Needs BareParticipant::NeedsBeforeDeparture() {
  const absl::Status copy = parts_.node.CheckCopyMayLeave();
  return {.membership = table_.OwnsSlots() || !copy.ok(), .ties = {.obstacle = copy}};
}

// --- What other copies say -----------------------------------------------------------------------

void BareParticipant::OnHeader(const Header& header, const Report* report, bool current) {
  if (report != nullptr && report->requests.elect)
    candidacy_.OnSuccessorRequest(header, *report->requests.elect);
  if (!current || self().primary != header.sender) return;
  shard_.copy_exit.OnPrimarySaid(header.left_out);
  if (header.open_slots && header.role == Role::kPrimary)
    table_.facts(header.sender).open_slots = *header.open_slots;
  candidacy_.OnPrimaryHeader(header);
}

void BareParticipant::OnBody(Link& link, const Message& message) {
  const Header& header = message.header;
  const Overloaded dispatch{
      [&](const StandRequest& body) {
        if (self().primary != header.sender) return;
        if (!body.catch_up) return candidacy_.OnStandRequest(header);
        candidacy_.OnHandover(
            shard_.handover.Begin(header.sender, /*force=*/false, /*anyway=*/false, now_));
      },
      [&](const PauseRequest& body) {
        parts_.effects.Carry(
            shard_.handover.OnPauseRequest(header, body, parts_.node.HandoverSituation()));
      },
      [&](const SlotMoveStep& body) {
        SlotMarks::Reply reply = shard_.slot_marks.OnStep(header.sender, body, table_);
        parts_.effects.Carry(reply);
        if (!reply.due.Empty()) slot_commands_.FinishImport(reply.due).IgnoreError();
        parts_.outbox.Send(link, std::move(reply.answer));
      },
      [&](const SlotMoveAnswer& body) { parts_.moves.OnAnswer(header, body); },
      [](const auto& /*of_release_0_1*/) {}};
  std::visit(dispatch, message.body);
}

// --- The program's commands ----------------------------------------------------------------------

absl::Status BareParticipant::Execute(const Command& command) {
  SlotCommands& slots = slot_commands_;
  const Overloaded execute{
      [&](const command::AddSlots& add) { return slots.AddSlots(add.slots); },
      [&](const command::RemoveSlots& remove) { return slots.RemoveSlots(remove.slots); },
      [&](const command::CompleteImport& import) { return slots.CompleteImport(import.slots); },
      [&](const command::FinishImport& import) { return slots.FinishImport(import.slots); },
      [&](const command::BindSlots& bind) { return slots.BindSlots(bind.slots, bind.owner); },
      [&](const command::Replicate& replicate) {
        slots.Replicate(replicate.primary, RoleChanged::Cause::kCommand);
        return absl::OkStatus();
      },
      [&](const command::Reset&) {
        candidacy_.OnHandover(shard_.handover.GiveUp());
        return absl::OkStatus();
      },
      [&](const command::Failover& failover) {
        candidacy_.Failover(failover.mode, failover.primary);
        return absl::OkStatus();
      },
      [&](const command::SetConfigEpoch& set) {
        return commands_.Add({MetadataCommand::Kind::kRaiseEpoch, {}, {}, set.epoch.value});
      },
      [&](const command::BumpEpoch&) {
        return absl::AlreadyExistsError("the record gives out the epochs");
      },
      [&](const command::OverruleDataGuard&) { return OverruleDataGuard(); },
      [&](const auto& /*other*/) { return Participant::Execute(command); }};
  return std::visit(execute, command);
}

absl::Status BareParticipant::OverruleDataGuard() {
  // A takeover, or an overrule at another node, may have done everything already.
  const bool done =
      !candidacy_.takes_over() && !shard_.data_guard.active() && in_sync_.recorded().tainted;
  return done ? absl::OkStatus() : shard_.data_guard.Overrule();
}

}  // namespace clusterkit::metadata
