#include "bare_node/slot_mover.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "slots/slot_sets.h"
#include "view/shard_leader.h"

namespace clusterkit {
namespace {

using Step = SlotMoveStep::Step;

// Slots under way at a time: enough to hide the round trips and the saves at both ends, and few
// enough to leave little open when either end fails.
constexpr int kOpenAtATime = 64;

}  // namespace

void SlotMover::Batch::Keep(const SlotSet& slots) {
  asked = Common(asked, slots);
  sent = Common(sent, slots);
  for (auto& [number, part] : due) part = Common(part, slots);
  absl::erase_if(due, [](const auto& entry) { return entry.second.Empty(); });
}

SlotSet SlotMover::Batch::All() const {
  SlotSet all = asked;
  all.Add(sent);
  for (const auto& [number, part] : due) all.Add(part);
  return all;
}

// --- Commands ----------------------------------------------------------------------------------

absl::StatusOr<SlotMovePlan> SlotMover::Add(const SlotSet& slots, const NodeId& to,
                                            const OpenSlots& open, const NodeTable& table) {
  if (table.self().role != Role::kPrimary) {
    return absl::FailedPreconditionError("this node is a replica");
  }
  if (to == table.self_id()) return absl::InvalidArgumentError("the target is this node");
  const KnownNode* target = table.Find(to);
  if (target == nullptr) return absl::NotFoundError(absl::StrCat("unknown node ", to.ToHex()));
  if (target->role != Role::kPrimary) {
    return absl::FailedPreconditionError(
        absl::StrCat("node ", to.ToHex(), " is a replica, not a primary"));
  }
  SlotMovePlan plan = open.plan().value_or(SlotMovePlan{to, {}});
  if (plan.target != to) {
    return absl::FailedPreconditionError(
        absl::StrCat("a move to ", plan.target.ToHex(), " is under way"));
  }
  absl::Status status;
  slots.ForEach([&](SlotId slot) {
    if (!status.ok()) return;
    const OpenSlots::Mark* mark = open.Find(slot);
    if (!table.OwnSlots().Contains(slot)) {
      status = absl::FailedPreconditionError(
          absl::StrCat("slot ", slot.value, " is not owned by this node"));
    } else if (mark != nullptr && mark->peer != to) {
      status = absl::FailedPreconditionError(
          absl::StrCat("slot ", slot.value, " is on its way to ", mark->peer.ToHex()));
    }
  });
  if (!status.ok()) return status;
  plan.slots.Add(slots);
  cancelled_ = false;
  return plan;
}

absl::StatusOr<SlotMover::Decision> SlotMover::Cancel(const OpenSlots& open) {
  if (!open.plan()) return absl::FailedPreconditionError("no move is under way");
  Decision decision;
  SlotMovePlan plan = *open.plan();
  const SlotSet exported = open.SlotsWith({SlotMigration::kExporting, plan.target});
  // No key of these slots was sent.
  decision.dropped = batch_.asked;
  decision.dropped.Remove(exported);
  batch_.asked.Remove(decision.dropped);
  plan.slots = Common(plan.slots, exported);
  decision.plan = std::move(plan);
  cancelled_ = true;
  return decision;
}

absl::StatusOr<SlotMover::Decision> SlotMover::Keep(const SlotSet& slots, const OpenSlots& open) {
  Decision decision;
  decision.plan = open.plan();
  if (!decision.plan) return decision;
  SlotMovePlan& plan = *decision.plan;
  if (batch_.sent.Intersects(slots)) {
    return absl::FailedPreconditionError(
        absl::StrCat("slot ", Common(batch_.sent, slots).Ranges().front().first.value,
                     " is being taken by ", plan.target.ToHex()));
  }
  decision.dropped = Common(plan.slots, slots);
  if (decision.dropped.Empty()) return decision;
  plan.slots.Remove(decision.dropped);
  batch_.Keep(plan.slots);
  cancelled_ = cancelled_ || plan.slots.Empty();
  return decision;
}

// --- Progress ----------------------------------------------------------------------------------

SlotMover::Decision SlotMover::End(const NodeId& target, SlotMoveEnded::How how, std::string text) {
  batch_ = Batch();
  cancelled_ = false;
  next_request_ = Instant::InfinitePast();
  Decision decision;
  decision.events.push_back(SlotMoveEnded{how, target, std::move(text)});
  return decision;
}

// The new target has agreed to nothing, and may lack keys that were sent to the old one.
SlotMover::Decision SlotMover::Retarget(SlotMovePlan plan, const NodeId& target, Instant now) {
  batch_ = Batch();
  next_request_ = now;
  Decision decision;
  plan.target = target;
  decision.plan = std::move(plan);
  return decision;
}

SlotMover::Decision SlotMover::Advance(const OpenSlots& open, const NodeTable& table,
                                       const ClusterView& view, Instant now) {
  SlotMovePlan plan = *open.plan();
  if (table.Find(plan.target) == nullptr) return End(plan.target, SlotMoveEnded::How::kTargetGone);
  const NodeId leader = LeaderOfShardOf(plan.target, view);
  if (leader != plan.target) plan = *Retarget(std::move(plan), leader, now).plan;
  const SlotSet left = Common(plan.slots, table.OwnSlots());
  SlotSet gone = std::exchange(plan.slots, left);
  gone.Remove(left);
  bool all_arrived = true;
  gone.ForEach([&](SlotId slot) {
    const NodeId* owner = table.slots().OwnerOf(slot);
    all_arrived = all_arrived && owner != nullptr && LeaderOfShardOf(*owner, view) == plan.target;
  });
  batch_.Keep(left);

  Decision decision;
  if (!gone.Empty()) {
    decision.events.push_back(SlotMoveProgress{plan.target, gone.Count(), left.Count()});
  }
  const auto end = [&](SlotMoveEnded::How how) {
    decision.events.push_back(std::move(End(plan.target, how).events.front()));
    return decision;
  };
  if (!all_arrived) return end(SlotMoveEnded::How::kLost);
  if (left.Empty()) {
    return end(cancelled_ ? SlotMoveEnded::How::kCancelled : SlotMoveEnded::How::kDone);
  }
  // A node that gave its last slot away may be a replica already. With slots left it was replaced.
  if (table.self().role != Role::kPrimary || plan.target == table.self_id()) {
    return end(SlotMoveEnded::How::kLost);
  }
  OpenNext(plan, open, now);
  decision.plan = std::move(plan);
  return decision;
}

// Slots that were exported before the move, or before a restart, come first: their keys may be on
// both sides.
void SlotMover::OpenNext(const SlotMovePlan& plan, const OpenSlots& open, Instant now) {
  const SlotSet under_way = batch_.All();
  int count = under_way.Count();
  const auto ask = [&](SlotId slot) {
    if (under_way.Contains(slot) || batch_.asked.Contains(slot)) return;
    batch_.asked.Add(slot);
    ++count;
    next_request_ = now;
  };
  const OpenSlots::Mark mark{SlotMigration::kExporting, plan.target};
  Common(plan.slots, open.SlotsWith(mark)).ForEach(ask);
  plan.slots.ForEach([&](SlotId slot) {
    if (count < kOpenAtATime) ask(slot);
  });
}

// --- The target --------------------------------------------------------------------------------

std::vector<SlotMoveStep> SlotMover::TakeRequests(Instant now) {
  next_request_ = now + options_->PingInterval();
  std::vector<SlotMoveStep> requests;
  if (!batch_.asked.Empty()) requests.push_back({Step::kOpen, batch_.asked});
  if (!batch_.sent.Empty()) requests.push_back({Step::kTake, batch_.sent});
  return requests;
}

SlotMover::Decision SlotMover::OnAnswer(const Header& from, const SlotMoveAnswer& answer,
                                        const SlotMovePlan& plan, Instant now) {
  Decision decision;
  decision.plan = plan;
  if (from.sender != plan.target) return decision;
  if (answer.step == Step::kOpen) {
    const SlotSet agreed = Common(answer.slots, batch_.asked);
    if (agreed.Empty() && !answer.refusal.empty() && from.role == Role::kPrimary) {
      return End(plan.target, SlotMoveEnded::How::kRefused, answer.refusal);
    }
    if (agreed.Empty()) return decision;
    batch_.asked.Remove(agreed);
    const uint64_t number = ++last_transfer_;
    batch_.due[number] = agreed;
    decision.agreed = agreed;
    decision.save_first = true;
    decision.events.push_back(SlotTransferDue{number, agreed, from.sender});
  } else if (answer.step == Step::kTake) {
    // After a restart the target may not expect these slots any more. They begin anew.
    SlotSet forgotten = batch_.sent;
    forgotten.Remove(answer.slots);
    batch_.sent.Remove(forgotten);
    if (!forgotten.Empty()) next_request_ = now;
  }
  return decision;
}

// --- The host ----------------------------------------------------------------------------------

bool SlotMover::OnTransferred(uint64_t number, const SlotSet& slots, Instant now) {
  const auto due = batch_.due.find(number);
  if (due == batch_.due.end()) return false;
  const SlotSet done = Common(slots, due->second);
  due->second.Remove(done);
  if (due->second.Empty()) batch_.due.erase(due);
  batch_.sent.Add(done);
  next_request_ = now;
  return true;
}

}  // namespace clusterkit
