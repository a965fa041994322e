#include "service/splits/move_commands.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <variant>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "service/replication/shard_replica.h"

namespace clusterkit {

SlotMoves* MoveCommands::moves() const {
  return shard_.leads() ? &shard_.leader()->moves() : nullptr;
}

absl::Status MoveCommands::CheckMayMove() const {
  if (!moves()) return absl::FailedPreconditionError("this node does not lead its shard");
  if (!shard_.paused()) return absl::OkStatus();
  return absl::FailedPreconditionError("another node is about to lead this shard: ask that one");
}

absl::Status MoveCommands::Plan(const SlotSet& slots, const ShardId& to) {
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const ShardAssignment::Relative* target = assigned->FindRelative(to);
  const int copies = target != nullptr ? target->online : 0,
            least = assigned->MinCopies(context_.node().options());
  if (copies < least) {
    return absl::FailedPreconditionError(absl::StrCat("the target's shard has ", copies,
                                                      " nodes, and safe writes need ", least,
                                                      ": give it replicas first"));
  }
  SlotSet foreign = slots;
  foreign.Remove(assigned->slots);
  if (!foreign.Empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("slot ", foreign.Ranges().front().first.value, " is not here"));
  }
  copy_.Write(Record::Kind::kPlan, {}, EncodePlan(slots, to));

  return absl::OkStatus();
}

absl::Status MoveCommands::MoveRest(SlotSet slots, const ShardId& to) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckMayMove());
  slots.Remove(copy_.ledger().away());
  for (const SlotId slot : copy_.ledger().leaving()) {
    const std::optional<SlotLedger::Entry> entry = copy_.ledger().Find(slot);
    if (entry && entry->peer == to) slots.Remove(slot);
  }
  return slots.Empty() ? absl::OkStatus() : Plan(slots, to);
}

absl::Status MoveCommands::CancelMove() {
  CLUSTERKIT_RETURN_IF_ERROR(CheckMayMove());
  SlotSet stay;
  for (const SlotId slot : copy_.ledger().leaving()) stay.Add(slot);
  copy_.Write(Record::Kind::kPlan, {}, EncodePlan(stay, ShardId()));

  return absl::OkStatus();
}

int MoveCommands::CountSlotsToMove() const {
  const SlotLedger& ledger = copy_.ledger();
  if (!context_.started()) return 0;
  const std::shared_ptr<const ShardAssignment> assigned = context_.Assignment();
  const auto waits = [&](SlotId slot) {
    return assigned->ShardOf(slot).value_or(assigned->self.shard) == assigned->self.shard;
  };
  const auto handed_off =
      std::count_if(ledger.handed_off().begin(), ledger.handed_off().end(), waits);
  return static_cast<int>(ledger.leaving().size()) + static_cast<int>(handed_off);
}

bool MoveCommands::OnMessage(LinkId link, const CopyMessage& message) {
  if (const auto* offer = std::get_if<OfferMessage>(&message)) {
    OnOffer(link, *offer);
  } else if (const auto* parts = std::get_if<PartsMessage>(&message)) {
    if (!moves() || shard_.paused())
      return false;  // On a new link the source asks again which parts are here.
    moves()->arrivals.OnParts(link, *parts, *context_.Assignment(), context_.Now());
  } else if (const auto* confirm = std::get_if<ConfirmMessage>(&message)) {
    if (moves()) moves()->departures.OnConfirm(link, *confirm, context_.Now());
  } else if (const auto* has = std::get_if<HasMessage>(&message)) {
    if (moves()) moves()->departures.OnHas(link, *has);
  } else if (const auto* taken = std::get_if<TakenMessage>(&message)) {
    if (moves() && !shard_.paused())
      moves()->departures.OnTaken(link, *taken);  // The target repeats it.
  } else {
    return false;
  }
  return true;
}

void MoveCommands::OnOffer(LinkId link, const OfferMessage& offer) {
  links_.KeepForNow(link);
  if (!moves() || shard_.paused()) return;  // The source repeats the offer.
  moves()->arrivals.OnOffer(link, offer, *context_.Assignment(), context_.Now());
}

void MoveCommands::CarryOut() {
  if (moves() == nullptr || !moves()->has_effects()) return;
  MoveEffects effects = moves()->Take();
  for (const LinkId link : effects.hang_up) links_.Close(link);
  for (const MoveEffects::Dial& dial : effects.dial) links_.Dial(dial.link, dial.to);
  for (const auto& [link, message] : effects.send) links_.Send(link, message);
  // The claim is not synced at once: the log records the owner, and a lost claim is made again.
  if (effects.claim) context_.control().FinishImport(*effects.claim);
}

}  // namespace clusterkit
