#include "bare_node/slot_transfers.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bare_node/own_shard.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/own_role.h"

namespace clusterkit {
namespace {

using Cause = SlotMigrationChanged::Cause;

// Returns NotFound, InvalidArgument (this node) or FailedPrecondition (a replica or a witness).
absl::Status CheckPeer(const NodeTable& table, const NodeId& peer) {
  if (peer == table.self_id()) {
    return absl::InvalidArgumentError("this node cannot be both ends of a migration");
  }
  const KnownNode* node = table.Find(peer);
  if (node == nullptr) return absl::NotFoundError(absl::StrCat("unknown node ", peer.ToHex()));
  if (node->role != Role::kPrimary) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", peer.ToHex(), " is a replica, not a primary"));
  }
  if (node->voting == Voting::kWitness) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", peer.ToHex(), " is a witness and cannot own slots"));
  }
  return absl::OkStatus();
}

absl::Status NotAPrimary() { return absl::FailedPreconditionError("this node is a replica"); }

// Returns an error that names the lowest slot whose ownership by this node differs from `owned`.
absl::Status CheckOwned(const NodeTable& table, const SlotSet& slots, bool owned) {
  absl::Status status;
  slots.ForEach([&](SlotId slot) {
    if (!status.ok() || table.OwnSlots().Contains(slot) == owned) return;
    status = absl::FailedPreconditionError(absl::StrCat(
        "slot ", slot.value, owned ? " is not owned by this node" : " is owned by this node"));
  });
  return status;
}

}  // namespace

SlotTransfers::SlotTransfers(const BareParts& parts)
    : Part(parts),
      shard_(parts.shard),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      effects_(parts.effects),
      role_(parts.role) {}

absl::Status SlotTransfers::BeginExport(const SlotSet& slots, const NodeId& to) {
  if (!IsPrimary()) return NotAPrimary();
  if (absl::Status status = CheckPeer(table_, to); !status.ok()) return status;
  if (absl::Status status = CheckOwned(table_, slots, true); !status.ok()) return status;
  effects_.Carry(shard_.slot_marks.Open(slots, {SlotMigration::kExporting, to}, Cause::kCommand));
  return absl::OkStatus();
}

absl::Status SlotTransfers::BeginImport(const SlotSet& slots, const NodeId& from) {
  if (!IsPrimary()) return NotAPrimary();
  if (absl::Status status = role_.CheckMayOwnSlots(); !status.ok()) return status;
  if (absl::Status status = CheckPeer(table_, from); !status.ok()) return status;
  if (absl::Status status = CheckOwned(table_, slots, false); !status.ok()) return status;
  effects_.Carry(shard_.slot_marks.Open(slots, {SlotMigration::kImporting, from}, Cause::kCommand));
  return absl::OkStatus();
}

absl::Status SlotTransfers::EndMigration(const SlotSet& slots) {
  if (!IsPrimary()) return NotAPrimary();
  absl::StatusOr<SlotMover::Decision> kept =
      shard_.slot_mover.Keep(slots, *shard_.slot_marks.open());
  if (!kept.ok()) return kept.status();
  CarryOut(*std::move(kept));
  effects_.Carry(shard_.slot_marks.Close(slots, Cause::kCommand));
  return absl::OkStatus();
}

absl::Status SlotTransfers::Move(const SlotSet& slots, const NodeId& to) {
  if (!options_.PeersTakeRequests()) {
    return absl::FailedPreconditionError(
        "with redis_peers slots are moved step by step: BeginImport, BeginExport, BindSlots");
  }
  absl::StatusOr<SlotMovePlan> plan =
      shard_.slot_mover.Add(slots, to, *shard_.slot_marks.open(), table_);
  if (!plan.ok()) return plan.status();
  shard_.slot_marks.SetPlan(*plan);
  return absl::OkStatus();
}

absl::Status SlotTransfers::Cancel() {
  absl::StatusOr<SlotMover::Decision> cancelled =
      shard_.slot_mover.Cancel(*shard_.slot_marks.open());
  if (!cancelled.ok()) return cancelled.status();
  CarryOut(*std::move(cancelled));
  return absl::OkStatus();
}

absl::Status SlotTransfers::CheckNewOwner(const NodeId& owner) const {
  if (!IsPrimary()) return NotAPrimary();
  return owner == table_.self_id() ? role_.CheckMayOwnSlots() : CheckPeer(table_, owner);
}

void SlotTransfers::Advance(bool confirmed) {
  if (!shard_.slot_marks.open()->plan()) return;
  CarryOut(shard_.slot_mover.Advance(*shard_.slot_marks.open(), table_, View(), now_));
  const std::optional<SlotMovePlan>& plan = shard_.slot_marks.open()->plan();
  if (!plan || now_ < shard_.slot_mover.next_request() || !confirmed) return;
  for (SlotMoveStep& request : shard_.slot_mover.TakeRequests(now_)) {
    outbox_.SendTo(plan->target, std::move(request));
  }
}

void SlotTransfers::OnAnswer(const Header& header, const SlotMoveAnswer& answer) {
  if (!shard_.slot_marks.open()->plan()) return;
  CarryOut(shard_.slot_mover.OnAnswer(header, answer, *shard_.slot_marks.open()->plan(), now_));
}

// A target that leaves for another shard does not take the slots along: the move continues to the
// primary of the target's former shard, if there is one.
void SlotTransfers::OnLeftShard(const NodeId& peer, const ShardId& shard) {
  const SlotSet exporting = shard_.slot_marks.open()->SlotsWith({SlotMigration::kExporting, peer});
  std::optional<SlotMovePlan> plan = shard_.slot_marks.open()->plan();
  if (plan && plan->target != peer) plan.reset();
  if (exporting.Empty() && !plan) return;
  // All slots are given away; Advance() tells where they are.
  if (!table_.OwnsSlots()) return;
  const NodeView* head = View().PrimaryOf(shard);
  if (head == nullptr || head->id == peer || head->id == table_.self_id()) {
    effects_.Carry(shard_.slot_marks.Close(exporting, Cause::kPeerGone));
    if (plan) CarryOut(shard_.slot_mover.End(peer, SlotMoveEnded::How::kTargetGone));
    return;
  }
  const NodeId successor = head->id;
  effects_.Carry(
      shard_.slot_marks.Open(exporting, {SlotMigration::kExporting, successor}, Cause::kReplaced));
  if (plan) CarryOut(shard_.slot_mover.Retarget(*std::move(plan), successor, now_));
}

// This node must not serve from views that show lost slots as its own. Exported slots have no keys
// left to serve, so losing only those keeps the lease, and the remaining slots do not wait.
void SlotTransfers::OnLost(const SlotSet& lost) {
  bool exported = true;
  lost.ForEach([&](SlotId slot) {
    const OpenSlots::Mark* mark = shard_.slot_marks.open()->Find(slot);
    exported = exported && mark != nullptr && mark->direction == SlotMigration::kExporting;
  });
  if (!exported) {
    shard_.serving.OnSlotsLost();
    heartbeats_.Announce();  // The new owner announces exported slots itself.
  }
  shard_.slot_marks.OnLost(lost);
}

void SlotTransfers::CarryOut(SlotMover::Decision decision) {
  if (!decision.dropped.Empty() && table_.Find(decision.plan->target) != nullptr) {
    // If the message is lost, the target's marks stay until another node owns the slots, or until
    // an operator ends the migration.
    outbox_.SendTo(decision.plan->target,
                   SlotMoveStep{SlotMoveStep::Step::kDrop, decision.dropped});
  }
  if (!decision.agreed.Empty()) {
    effects_.Carry(shard_.slot_marks.Open(
        decision.agreed, {SlotMigration::kExporting, decision.plan->target}, Cause::kMove));
  }
  shard_.slot_marks.SetPlan(decision.plan);
  effects_.Carry(std::move(decision));
}

}  // namespace clusterkit
