// Differs from Redis 7.0, where a mark is lost when either end fails over: a promoted replica goes
// on with the marks of its primary, and the other end follows the promotion. A mark that has lost
// its meaning ends by itself.

#include "bare_node/slot_marks.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/sweep.h"
#include "membership/owners_heard.h"
#include "slots/slot_sets.h"
#include "view/shard_leader.h"

namespace clusterkit {
namespace {

using Step = SlotMoveStep::Step;

SlotSet All() { return SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}}); }

void Append(Effects& to, Effects more) {
  to.events.insert(to.events.end(), std::make_move_iterator(more.events.begin()),
                   std::make_move_iterator(more.events.end()));
}

// Of more claims the digests are not kept; then other slots are looked at.
constexpr size_t kMostClaims = 4096;

}  // namespace

void SlotMarks::Edit(absl::FunctionRef<void(OpenSlots&)> edit) {
  auto next = std::make_shared<OpenSlots>(*open_);
  edit(*next);
  if (*next == *open_) return;
  open_ = std::move(next);
  ++version_;
  changed_ = true;
  settled_ = 0;
}

Effects SlotMarks::Open(const SlotSet& slots, const OpenSlots::Mark& mark, Cause cause) {
  if (slots.Empty()) return {};
  Edit([&](OpenSlots& open) { open.Open(slots, mark); });
  return {{SlotMigrationChanged{cause, slots, mark}}};
}

Effects SlotMarks::Close(const SlotSet& slots, Cause cause) {
  SlotSet closed;
  for (const auto& [slot, mark] : open_->marks()) {
    if (slots.Contains(slot)) closed.Add(slot);
  }
  if (closed.Empty()) return {};
  arrived_.Remove(closed);
  absl::erase_if(abandoned_, [&](const auto& slot) { return closed.Contains(slot.first); });
  Edit([&](OpenSlots& open) { open.Close(closed); });
  return {{SlotMigrationChanged{cause, closed, std::nullopt}}};
}

void SlotMarks::SetPlan(const std::optional<SlotMovePlan>& plan) {
  if (plan == open_->plan()) return;
  Edit([&](OpenSlots& open) { open.SetPlan(plan); });
}

Effects SlotMarks::OnNewRole(Cause cause) {
  abandoned_.clear();
  arrived_ = lost_ = unbound_ = SlotSet{};
  return Close(All(), cause);
}

Effects SlotMarks::Adopt(const OpenSlots& of_primary, const NodeId& self) {
  Effects events;
  for (const OpenSlots::Group& group : of_primary.Groups()) {
    if (group.mark.peer == self) continue;
    Append(events, Open(group.slots, group.mark, Cause::kPromoted));
  }
  SetPlan(of_primary.plan());
  return events;
}

SlotMarks::Decision SlotMarks::Advance(const NodeTable& table, const ClusterView& view,
                                       Instant now) {
  if (open_->HasNoMarks()) return {};
  if (settled_ == table.generation() && abandoned_.empty() && arrived_.Empty()) return {};
  settled_ = table.generation();  // Unless something changes below.
  SlotSet done, gone, abandoned, arrived;
  absl::btree_map<std::pair<SlotMigration, NodeId>, SlotSet> replaced;
  for (const auto& [mark, slots] : open_->Groups()) {
    if (table.Find(mark.peer) == nullptr) {
      gone.Add(slots);
      continue;
    }
    const NodeId successor = LeaderOfShardOf(mark.peer, view);
    const bool importing = mark.direction == SlotMigration::kImporting;
    const SlotSet mine = Common(slots, table.OwnSlots());
    SlotSet others = slots;
    others.Remove(mine);
    if (importing) {
      arrived_.Add(mine);
      arrived.Add(mine);
      if (const auto& claim = table.facts(successor).claim) arrived.Remove(Common(mine, *claim));
    } else {
      done.Add(others);
    }
    (importing ? others : mine).ForEach([&](SlotId slot) {
      const NodeId* owner = table.slots().OwnerOf(slot);
      const bool elsewhere =
          importing && owner != nullptr && *owner != mark.peer && *owner != successor;
      if (elsewhere || successor == table.self_id()) {
        done.Add(slot);
      } else if (successor != mark.peer) {
        replaced[{mark.direction, successor}].Add(slot);
      } else if (importing && owner != nullptr && table.HasRenounced(*owner, slot)) {
        abandoned.Add(slot);
      }
    });
  }
  Decision decision;
  Append(decision, Close(Settled(arrived, table, view), Cause::kOwnerMoved));
  Append(decision, Close(gone, Cause::kPeerGone));
  Append(decision, Close(done, Cause::kOwnerMoved));
  for (const auto& [mark, slots] : replaced) {
    Append(decision, Open(slots, {mark.first, mark.second}, Cause::kReplaced));
  }
  decision.due = AbandonedFor(abandoned, table, view, now);
  return decision;
}

// A slot that has arrived may go back for a moment: the source, or its successor, may raise its own
// epoch before it has heard of the claim of this node. The mark then lets this node go on importing
// the slot, and no key is lost. The mark is needed no longer when two things hold. A majority of
// voters holds the claim: then no replica that has not heard of the claim wins an election. And the
// source has ceased to claim the slot: then its older claims have no effect here.
SlotSet SlotMarks::Settled(const SlotSet& arrived, const NodeTable& table,
                           const ClusterView& view) {
  settling_.slots = Common(settling_.slots, arrived);
  if (settling_.slots.Empty() || settling_.claims.size() >= kMostClaims) settling_ = {arrived, {}};
  if (arrived.Empty()) return {};
  settling_.claims.insert(table.OwnDigest());
  const auto knows = [&](const NodeId& voter) {
    return voter == table.self_id() ||
           settling_.claims.contains(table.facts(voter).known_claim_digest);
  };
  const std::vector<NodeId>& voters = view.voters();
  // Each voter's answer leads here, so many voters are counted only once a majority seems to know.
  if (voters.size() > kSlice) {
    for (size_t i = 0; i < kSlice; ++i) {
      const NodeId& voter = voters[settling_.looked_at++ % voters.size()];
      if (knows(voter)) settling_.knowing.insert(voter);
    }
    if (std::cmp_less(settling_.knowing.size(), view.Quorum())) return {};
    settling_.knowing.clear();
  }
  if (std::ranges::count_if(voters, knows) < view.Quorum()) return {};
  return std::exchange(settling_.slots, SlotSet{});
}

// The owner itself says that it has given a slot away, and nobody claims the slot. The owner gave
// the slot to this node, or to the primary that this node replaced. Or a third node has the slot
// and has not been heard yet, so this node first waits for word from every node that could have it.
SlotSet SlotMarks::AbandonedFor(const SlotSet& abandoned, const NodeTable& table,
                                const ClusterView& view, Instant now) {
  absl::erase_if(abandoned_, [&](const auto& entry) { return !abandoned.Contains(entry.first); });
  SlotSet due;
  abandoned.ForEach([&](SlotId slot) {
    const Instant since = abandoned_.try_emplace(slot, now).first->second;
    const bool patient = now - since >= options_->node_timeout &&
                         HeardFromAllOwners(since + options_->node_timeout / 2, view, table);
    // An arrived slot belonged to this node already, and went back with an outdated claim.
    if (arrived_.Contains(slot) || patient) due.Add(slot);
  });
  return due;
}

void SlotMarks::OnTaken(const SlotSet& slots) {
  absl::erase_if(abandoned_, [&](const auto& entry) { return slots.Contains(entry.first); });
}

SlotMarks::Reply SlotMarks::OnStep(const NodeId& source, const SlotMoveStep& step,
                                   const NodeTable& table) {
  Reply reply{{}, {step.step, {}, {}}, {}};
  const OpenSlots::Mark mark{SlotMigration::kImporting, source};
  if (table.self().role != Role::kPrimary) {
    reply.answer.refusal = "the target is a replica";
  } else if (options_->voting == Voting::kWitness) {
    reply.answer.refusal = "the target is a witness";
  } else if (step.step == Step::kDrop) {
    Append(reply, Close(Common(step.slots, open_->SlotsWith(mark)), Cause::kMove));
  } else if (step.step == Step::kOpen) {
    SlotSet fresh;
    step.slots.ForEach([&](SlotId slot) {
      const NodeId* owner = table.slots().OwnerOf(slot);
      if (owner == nullptr || *owner != source) return;
      // This node gave it to the source, which is about to say so.
      if (lost_.Contains(slot) && table.HasRenounced(source, slot)) return;
      reply.answer.slots.Add(slot);
      const OpenSlots::Mark* known = open_->Find(slot);
      if (known == nullptr || !(*known == mark)) fresh.Add(slot);
    });
    Append(reply, Open(fresh, mark, Cause::kMove));
  } else {
    const SlotSet arrived = Common(step.slots, open_->SlotsWith(mark));
    reply.due = arrived;
    reply.due.Remove(table.OwnSlots());
    // The slots that are due hold, too. The source asks again until this node owns them.
    reply.answer.slots = Common(step.slots, table.OwnSlots());
    reply.answer.slots.Add(arrived);
  }
  return reply;
}

absl::btree_map<NodeId, SlotSet> SlotMarks::ForgottenByOwners(const NodeTable& table) const {
  absl::btree_map<NodeId, SlotSet> forgotten;
  if (!lost_.Intersects(table.slots().unclaimed())) return forgotten;
  Common(lost_, table.slots().unclaimed()).ForEach([&](SlotId slot) {
    const NodeId* owner = table.slots().OwnerOf(slot);
    if (owner == nullptr || *owner == table.self_id() || open_->Find(slot) != nullptr) return;
    if (table.HasRenounced(*owner, slot)) forgotten[*owner].Add(slot);
  });
  return forgotten;
}

bool SlotMarks::TakeUnbound(const SlotSet& slots) {
  if (!slots.Intersects(unbound_)) return false;
  unbound_.Remove(slots);
  return true;
}

}  // namespace clusterkit
