#include "bare_node/gossip/own_slots.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "bare_node/gossip/claims.h"
#include "bare_node/gossip/voters.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_transfers.h"
#include "base/status_macros.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/own_role.h"

namespace clusterkit {

OwnSlots::OwnSlots(const BareParts& parts, Voters& voters, Claims& claims)
    : Part(parts),
      shard_(parts.shard),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      effects_(parts.effects),
      role_(parts.role),
      moves_(parts.moves),
      voters_(voters),
      claims_(claims) {}

absl::Status OwnSlots::Add(const SlotSet& slots) {
  if (absl::Status status = role_.CheckMayOwnSlots(); !status.ok()) return status;
  SlotMap map = table_.slots();
  if (absl::Status status = map.Assign(slots, table_.self_id()); !status.ok()) return status;
  if (shard_.slot_marks.TakeUnbound(slots)) {
    Take(slots);
    return absl::OkStatus();
  }
  table_.EditSlots(slots, table_.self_id()) = std::move(map);
  SlotsRebound rebound;
  slots.ForEach(
      [&](SlotId slot) { rebound.changes.push_back({slot, std::nullopt, table_.self_id()}); });
  Emit(std::move(rebound));
  outbox_.SaveFirst();  // The operator will not repeat the command.
  heartbeats_.Announce();
  return absl::OkStatus();
}

absl::Status OwnSlots::Remove(const SlotSet& slots) {
  SlotMap map = table_.slots();
  if (absl::Status status = map.Unassign(slots); !status.ok()) return status;
  SlotSet of_others = slots;
  of_others.Remove(table_.OwnSlots());
  shard_.slot_marks.OnUnbound(of_others);
  if (slots.Intersects(table_.OwnSlots())) {
    shard_.serving.Revoke();
    heartbeats_.Announce();
  }
  table_.EditSlots(slots) = std::move(map);
  outbox_.SaveFirst();  // The operator will not repeat the command.
  return absl::OkStatus();
}

absl::Status OwnSlots::CompleteImport(const SlotSet& slots) {
  if (absl::Status status = role_.CheckMayOwnSlots(); !status.ok()) return status;
  Take(slots);  // The operator knows that the content is here.
  return absl::OkStatus();
}

absl::Status OwnSlots::Bind(const SlotSet& slots, const NodeId& owner) {
  CLUSTERKIT_RETURN_IF_ERROR(moves_.CheckNewOwner(owner));
  if (owner == table_.self_id()) {
    // If a power cut makes this node forget the slots, the former owner reminds it.
    Take(slots, Save::kSoon);
  } else {
    Give(slots, owner);
  }
  return absl::OkStatus();
}

absl::Status OwnSlots::FinishImport(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(Bind(slots, table_.self_id()));
  heartbeats_.AnnounceToVoters();  // No tool tells the other primaries.
  return absl::OkStatus();
}

void OwnSlots::TakeDue() {
  SlotMarks::Decision decision = shard_.slot_marks.Advance(table_, View(), now_);
  effects_.Carry(decision);
  if (decision.due.Empty() || !MayTake()) return;
  Take(decision.due);
  shard_.slot_marks.OnTaken(decision.due);
}

void OwnSlots::OnMoveStep(Link& link, const Header& header, const SlotMoveStep& step) {
  // The header of this message has made this node a replica. The source asks again.
  if (role_.must_follow()) return;
  SlotMarks::Reply reply = shard_.slot_marks.OnStep(header.sender, step, table_);
  effects_.Carry(reply);
  if (!reply.due.Empty() && MayTake()) Take(reply.due);
  outbox_.Send(link, std::move(reply.answer));
}

// The target of a migration must own the slots under an epoch above the source's. No election is
// needed, because the source has given the slots away.
void OwnSlots::Take(const SlotSet& slots, Save save) {
  SlotsRebound rebound;
  slots.ForEach([&](SlotId slot) {
    const NodeId* owner = table_.slots().OwnerOf(slot);
    if (owner != nullptr && *owner == table_.self_id()) return;
    rebound.changes.push_back(
        {slot, owner == nullptr ? std::nullopt : std::optional<NodeId>(*owner), table_.self_id()});
  });
  table_.EditSlots(slots, table_.self_id()).Bind(slots, table_.self_id());
  // Nodes that first heard of an emptied source as a replica would leave its slots without an
  // owner.
  const bool empties = std::ranges::any_of(rebound.changes, [this](const SlotRebind& change) {
    return change.from && table_.slots().CountOf(*change.from) == 0;
  });
  if (empties) heartbeats_.AnnounceToVoters();
  if (!rebound.changes.empty()) Emit(std::move(rebound));
  // The voters' pongs show that they know the claim.
  if (save == Save::kSoon) {
    heartbeats_.AnnounceStep(/*to_voters=*/true);
    outbox_.SaveSoon();
  } else {
    heartbeats_.AnnounceToVoters();
    outbox_.SaveFirst();
  }
  if (topology_.OwnEpochIsUniqueMaximum()) return;
  role_.SetConfigEpoch({topology_.GreatestEpoch().value + 1}, ConfigEpochChanged::Cause::kImport,
                       std::nullopt);
}

// This node decides about its own slots. For the slots of other nodes the command is only a hint,
// which never overrides the owner's claim.
void OwnSlots::Give(const SlotSet& slots, const NodeId& to) {
  const SlotMap& map = table_.slots();
  SlotSet given;
  SlotsRebound rebound;
  slots.ForEach([&](SlotId slot) {
    const NodeId* from = map.OwnerOf(slot);
    const bool ours = from != nullptr && *from == table_.self_id();
    if (from != nullptr && *from == to) return;
    if (from != nullptr && !ours && !map.unclaimed().Contains(slot) &&
        table_.ConfigEpochOf(*from) >= table_.ConfigEpochOf(to)) {
      return;
    }
    given.Add(slot);
    rebound.changes.push_back(
        {slot, from == nullptr ? std::nullopt : std::optional<NodeId>(*from), to});
  });
  if (given.Empty()) return;
  SlotSet others = given, own = given;
  others.Remove(table_.OwnSlots());
  own.Remove(others);
  table_.EditSlots(given, to).Bind(given, to);
  Emit(std::move(rebound));
  // The claim of `to` will change nothing here, and must still be durable before it is echoed.
  claims_.OnBoundTo(to);
  if (own.Empty()) return;
  moves_.OnLost(own);
  heartbeats_.AnnounceStep(/*to_voters=*/false);
  TakeDue();
  if (table_.OwnsSlots()) return;
  heartbeats_.Announce();
  if (!claims_.MayChangeShard()) return shard_.empty_shard.OnLastSlotTaken(to);
  role_.BecomeReplica(to, RoleChanged::Cause::kReplaced);
}

// Taking slots raises the config epoch for all slots of this node. A primary that may have been
// replaced, or is about to be, would outbid its successor.
bool OwnSlots::MayTake() {
  if (shard_.handover.busy() || voters_.coordinator().RoundOpen(self().shard, now_)) return false;
  if (!table_.OwnsSlots()) return shard_.serving.reason() != DownReason::kMinority;
  return voters_.quorum().Confirmed(View(), now_);
}

}  // namespace clusterkit
