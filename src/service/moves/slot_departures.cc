#include "service/moves/slot_departures.h"

#include <algorithm>

#include "clusterkit/service/service.h"

namespace clusterkit {
namespace {

using Stage = OfferMessage::Stage;

// With fewer changes left a slot is handed off, as clients wait for the rest.
constexpr size_t kFewChanges = 256;
constexpr size_t kFewChangeBytes = size_t{64} << 10;
// With more, too: it changes faster than it can be copied.
constexpr size_t kMostChangeBytes = size_t{32} << 20;
// Slots that are looked into at a time.
constexpr size_t kMostLooks = 100;

}  // namespace

bool SlotDepartures::TakeStall(const ShardAssignment& assigned, Instant now) {
  const SlotLedger& ledger = copy_->ledger();
  const Instant failed_since = std::exchange(target_failed_since_, std::nullopt).value_or(now);
  if (std::exchange(answered_, false)) return false;
  // The target may have claimed some of the slots before it fell silent.
  return std::ranges::any_of(ledger.handed_off(), [&](SlotId slot) {
    if (!assigned.slots.Contains(slot)) return false;
    const ShardId shard = ledger.Find(slot)->peer;
    const std::optional<ShardAssignment::Primary> target = assigned.PrimaryOf(shard);
    if (!target || target->health != Health::kFail) return target.has_value();
    // A target that has failed gets a successor at once, unless only this node does not hear it.
    target_failed_since_ = failed_since;
    return now - failed_since >= targets_.patience() && targets_.Judge(assigned, shard).lives;
  });
}

void SlotDepartures::Advance(const ShardAssignment& assigned, bool leased, Instant now) {
  recorded_ = assigned.recorded();
  if (recorded_) DropTaken(assigned);
  streams_.Gather(now);
  targets_.GiveUpSilent(now);
  Choose(assigned, now);
  streams_.Send(assigned, now);
  for (auto& [slot, departure] : streams_.slots()) Offer(slot, departure, assigned, now);
  HandOff(assigned, now);
  if (!leased) return;
  if (assigned.permanent) DropAbandoned(assigned);
  if (recorded_) CallOff(assigned, now);
  recalls_.Ask(assigned, now);
}

// --- What is copied ------------------------------------------------------------------------------

void SlotDepartures::Choose(const ShardAssignment& assigned, Instant now) {
  const SlotLedger& ledger = copy_->ledger();
  std::erase_if(streams_.slots(), [&](const auto& departure) {
    const auto entry = ledger.Find(departure.first);
    return !entry || entry->peer != departure.second.to ||
           (entry->state == SlotLedger::State::kLeaving &&
            !targets_.Judge(assigned, entry->peer).has_slots);
  });
  if (std::exchange(lost_link_, false)) PutOffExcess();
  for (const SlotId slot : ledger.handed_off()) {
    const auto [found, added] = streams_.slots().try_emplace(slot);
    const bool looks_again = !found->second.empty.has_value() && now - chose_at_ >= Service::kTick;
    if (!added && !looks_again) continue;
    const SlotLedger::Entry entry = *ledger.Find(slot);
    found->second.to = entry.peer;
    found->second.number = entry.number;
    // The first slot of a shard goes without pieces, and so without its requests.
    const bool first =
        !targets_.Judge(assigned, entry.peer).has_slots || assigned.ShardOf(slot) == entry.peer;
    found->second.empty = first || !copy_->machine().requests().Has(slot) ? IsEmpty(slot) : false;
  }
  // Those that wait for a lost shard may be many, so they are not looked at each time.
  const auto before = std::make_pair(streams_.slots().size(), ledger.leaving().size());
  if (before == chose_ && now - chose_at_ < Service::kTick) return;
  chose_at_ = now;
  const auto awaited = std::ranges::count_if(ledger.handed_off(), [&](SlotId slot) {
    return targets_.Judge(assigned, ledger.Find(slot)->peer).lives;
  });
  size_t room = window_.Room(streams_.slots().size() - ledger.handed_off().size(),
                             static_cast<size_t>(awaited));
  for (const SlotId slot : ledger.leaving()) {
    if (room == 0) break;
    const SlotLedger::Entry entry = *ledger.Find(slot);
    if (!targets_.Judge(assigned, entry.peer).has_slots) continue;
    const auto [found, added] = streams_.slots().try_emplace(slot);
    if (!added) continue;
    found->second.to = entry.peer;
    found->second.number = entry.number + 1;
    window_.OnBegun(now);
    --room;
  }
  chose_ = {streams_.slots().size(), ledger.leaving().size()};
  BeginShard(assigned, now);
}

// A target with too many arrivals hangs up. It has the first slots already, so those get through
// if no others are sent with them.
void SlotDepartures::PutOffExcess() {
  window_.Narrow();
  size_t leaving = 0;
  std::erase_if(streams_.slots(), [&](const auto& departure) {
    return copy_->ledger().leaving().contains(departure.first) && ++leaving > MoveWindow::kNarrow &&
           departure.second.step == SlotStream::Step::kAsks;
  });
}

// A shard without slots has no log yet that could take anything. It begins with a slot in which
// there is nothing to lose.
void SlotDepartures::BeginShard(const ShardAssignment& assigned, Instant now) {
  const auto slot = NextEmpty(assigned, now);
  if (!slot || !MayLeave(assigned, *slot)) return;
  const Peer* peer = targets_.Reach(assigned, copy_->ledger().Find(*slot)->peer, now);
  if (peer == nullptr || !IsMarked(assigned, *slot, peer->node, now) || !released_(*slot)) return;
  records_->Write(Record::Kind::kHandOff, *slot, EncodeMove(0));
}

bool SlotDepartures::MayBegin(const ShardAssignment& assigned, const ShardId& to, Instant now) {
  const MoveTargets::Target& target = targets_.Judge(assigned, to);
  if (!target.lives || target.has_slots || target.copies < LeastCopies(assigned)) return false;
  const bool begins = std::ranges::any_of(streams_.slots(), [&](const auto& other) {
    return other.second.to == to && other.second.empty.value_or(false);
  });
  return !begins && targets_.Reach(assigned, to, now) != nullptr;
}

std::optional<bool> SlotDepartures::IsEmpty(SlotId slot) {
  SlotPieces pieces = copy_->machine().Copy(slot);
  const absl::StatusOr<SlotPiece> first = copy_->machine().NextOf(slot, pieces);
  if (!first.ok()) return std::nullopt;
  return first->data.empty() || first->of_requests;
}

// Only a copy shows whether a slot is empty, so this looks into a few, and goes on later.
std::optional<SlotId> SlotDepartures::NextEmpty(const ShardAssignment& assigned, Instant now) {
  if (now - looked_at_ < Service::kTick) return std::nullopt;
  looked_at_ = now;
  const SlotLedger& ledger = copy_->ledger();
  for (size_t left = std::min(ledger.leaving().size(), kMostLooks); left > 0; --left) {
    auto slot = ledger.leaving().lower_bound(look_from_);
    if (slot == ledger.leaving().end()) slot = ledger.leaving().begin();
    look_from_ = *slot;
    if (MayBegin(assigned, ledger.Find(*slot)->peer, now) && IsEmpty(*slot).value_or(false))
      return *slot;
    ++look_from_.value;
  }
  return std::nullopt;
}

// --- What is said of it --------------------------------------------------------------------------

bool SlotDepartures::IsMarked(const ShardAssignment& assigned, SlotId slot, const NodeId& target,
                              Instant now) {
  if (assigned.PeerOf(slot) == target) return true;
  const auto [asked, first] = marked_at_.try_emplace(slot, now);
  if (!first && now - asked->second < MoveTargets::kRepeat) return false;
  asked->second = now;
  if (effects_->mark.empty() || effects_->mark.back().second != target) {
    effects_->mark.emplace_back(SlotSet(), target);
  }
  effects_->mark.back().first.Add(slot);
  return false;
}

void SlotDepartures::Offer(SlotId slot, SlotStream& departure, const ShardAssignment& assigned,
                           Instant now) {
  Stage stage = Stage::kPlanned;
  if (copy_->ledger().handed_off().contains(slot) && records_->IsSafe(slot)) {
    const bool sent = departure.step == SlotStream::Step::kFollows && departure.changes.empty();
    const bool empty = departure.empty.value_or(false);
    stage = empty ? Stage::kEmpty : sent ? Stage::kComplete : Stage::kHandedOff;
  }
  const bool complete = stage == Stage::kEmpty || stage == Stage::kComplete;
  if (now < departure.again && (!complete || departure.complete)) return;
  Peer* peer = targets_.Reach(assigned, departure.to, now);
  // Only an owner can mark a slot. If the target has claimed it already, its answer was lost.
  const bool ours = assigned.slots.Contains(slot);
  if (peer == nullptr || (recorded_ && !targets_.Judge(assigned, departure.to).lives)) return;
  // The offer makes the target give up the move before, so a failover must not bring that back.
  if (recorded_ && stage == Stage::kPlanned && departure.number > 1 && !records_->IsSafe(slot))
    return;
  const bool needs_mark = ours && (!recorded_ || copy_->ledger().handed_off().contains(slot));
  if (needs_mark && !IsMarked(assigned, slot, peer->node, now)) return;
  departure.again = now + MoveTargets::kRepeat;
  departure.complete = complete;
  peer->asked = true;
  const Position at = stage == Stage::kComplete ? departure.at : Position();
  const Watermarks marks =
      stage == Stage::kEmpty ? copy_->machine().requests().MarksCovering(slot) : Watermarks();
  effects_->send.emplace_back(peer->link, OfferMessage{slot, departure.number, stage, at, marks});
}

void SlotDepartures::OnHas(LinkId link, const HasMessage& has) {
  ShardId shard;
  Peer* peer = targets_.Find(link, &shard);
  if (peer == nullptr) return;
  peer->asked = false;
  if (has.at.offset == 0 && has.at.term != Epoch{}) return recalls_.OnAnswer(shard, has);
  const auto found = streams_.slots().find(has.slot);
  if (found == streams_.slots().end() || found->second.to != shard) return;
  SlotStream& departure = found->second;
  if (departure.step != SlotStream::Step::kAsks) return;
  const bool fenced = has.number + 1 >= departure.number;
  if (recorded_ && !fenced && copy_->ledger().leaving().contains(has.slot)) return;
  if (has.number >= departure.number && copy_->ledger().leaving().contains(has.slot)) {
    departure.number = has.number + 1;
  } else if (streams_.Resume(has.slot, departure, has.at)) {
    return;
  }
  departure.step = SlotStream::Step::kCopies;
}

bool SlotDepartures::MayLeave(const ShardAssignment& assigned, SlotId slot) const {
  // The record would not become safe, and nobody would serve the slot.
  if (assigned.copies->state == ShardCopies::State::kTooFew) return false;
  const SlotLedger& ledger = copy_->ledger();
  // Without a slot this shard has no log for those that are on their way here.
  SlotSet unclaimed = ledger.taken();
  unclaimed.Remove(assigned.slots);
  if (ledger.arriving().empty() && unclaimed.Empty()) return true;
  SlotSet others = assigned.slots;
  others.Remove(slot);
  return ledger.HasOneOf(others);
}

// The targets have not heard yet that these slots were handed off, and will not while copies are
// missing here.
void SlotDepartures::ServeAgain() {
  std::vector<SlotId> undecided;
  for (const SlotId slot : copy_->ledger().handed_off()) {
    if (records_->IsUndecided(slot)) undecided.push_back(slot);
  }
  for (const SlotId slot : undecided) BeginAnew(slot);
}

void SlotDepartures::BeginAnew(SlotId slot) {
  const SlotLedger::Entry entry = *copy_->ledger().Find(slot);
  records_->Write(Record::Kind::kKeep, slot, EncodeMove(entry.number + 1));
  copy_->Write(Record::Kind::kPlan, slot, EncodePlan(SlotSet::Of({slot, slot}), entry.peer));
  streams_.slots().erase(slot);
}

std::map<ShardId, SlotDepartures::Batch> SlotDepartures::Batches(Instant now) const {
  std::map<ShardId, Batch> batches;
  const bool gathers = window_.Gathers(now);
  for (const auto& [slot, departure] : streams_.slots()) {
    Batch& batch = batches[departure.to];
    if (copy_->ledger().handed_off().contains(slot)) {
      batch.weight += departure.Weight();
    } else if (gathers && !batch.asks) {
      const Peer* peer = targets_.Of(departure.to);
      batch.asks = departure.step == SlotStream::Step::kAsks;
      batch.copies = batch.copies || peer == nullptr || !departure.IsWholeAt(*peer);
    }
  }
  return batches;
}

void SlotDepartures::HandOff(const ShardAssignment& assigned, Instant now) {
  if (assigned.copies->state == ShardCopies::State::kTooFew) return ServeAgain();
  const SlotLedger& ledger = copy_->ledger();
  std::map<ShardId, Batch> batches = Batches(now);
  for (auto& [slot, departure] : streams_.slots()) {
    Batch& batch = batches[departure.to];
    if (batch.asks || !ledger.leaving().contains(slot)) continue;
    const Peer* found = targets_.Of(departure.to);
    if (found == nullptr || found->state != Peer::State::kUp) continue;
    // With a record, the mark lets the target take the slot; see SlotArrivals::FenceEarlierMoves.
    if (recorded_ && departure.step == SlotStream::Step::kAsks) continue;
    const Peer& peer = *found;
    const bool marked = IsMarked(assigned, slot, peer.node, now);
    const bool whole = departure.IsWholeAt(peer);
    const bool nearly = whole && departure.changes.size() <= kFewChanges &&
                        departure.change_bytes <= kFewChangeBytes;
    // From then on the target keeps a slot, and with that its log.
    const bool begun = peer.confirmed() >= departure.begun_with;
    if (!marked || !(nearly || (begun && departure.change_bytes > kMostChangeBytes))) continue;
    if (batch.copies || batch.weight + departure.Weight() > MoveWindow::kMostWeight) continue;
    if (targets_.Judge(assigned, departure.to).copies < LeastCopies(assigned) ||
        !MayLeave(assigned, slot))
      continue;
    batch.weight += departure.Weight();
    if (released_(slot))
      records_->Write(Record::Kind::kHandOff, slot, EncodeMove(departure.number));
  }
}

void SlotDepartures::OnTaken(LinkId link, const TakenMessage& taken) {
  if (Peer* peer = targets_.Find(link)) peer->asked = false;
  answered_ = true;
  const auto known = copy_->ledger().Find(taken.slot);
  if (!known || known->number != taken.number || known->state != SlotLedger::State::kHandedOff) {
    return;
  }
  if (recorded_) {
    taken_[taken.slot] = taken.number;
    return;
  }
  Drop(taken.slot, taken.number);
}

// The target's word alone does not make this shard drop the data.
void SlotDepartures::DropTaken(const ShardAssignment& assigned) {
  std::erase_if(taken_, [&](const auto& taken) {
    const auto [slot, number] = taken;
    if (!copy_->ledger().handed_off().contains(slot)) return true;
    if (EndsByRecord(assigned, slot)) return false;
    Drop(slot, number);
    return true;
  });
}

// A recovery has given up the target, or all its nodes were forgotten, so it will never confirm the
// slots that it had claimed. Those slots begin anew in another shard, so their data here is stale.
void SlotDepartures::DropAbandoned(const ShardAssignment& assigned) {
  const SlotLedger& ledger = copy_->ledger();
  std::vector<SlotId> abandoned;
  for (const SlotId slot : ledger.handed_off()) {
    if (assigned.ShardOf(slot) == assigned.self.shard) continue;
    if (!assigned.PrimaryOf(ledger.Find(slot)->peer)) abandoned.push_back(slot);
  }
  for (const SlotId slot : abandoned) Drop(slot, ledger.Find(slot)->number);
}

// The slot is served again once the record no longer exports it, and moves when its target is back.
void SlotDepartures::CallOff(const ShardAssignment& assigned, Instant now) {
  std::vector<SlotId> called_off;
  for (const SlotId slot : copy_->ledger().handed_off()) {
    const ShardId target = copy_->ledger().Find(slot)->peer;
    // In a split, the controller replaces a primary that is cut off from the target instead.
    const bool cut_off = !assigned.permanent && targets_.IsOutOfReach(target, now);
    if ((targets_.Judge(assigned, target).lives && !cut_off) || !EndsByRecord(assigned, slot))
      continue;
    // A request for the mark may not show in the assignment yet.
    if (marked_at_.erase(slot) > 0 || assigned.PeerOf(slot)) {
      effects_->unmark.push_back(slot);
    } else if (!assigned.exporting.Contains(slot)) {
      called_off.push_back(slot);
    }
  }
  for (const SlotId slot : called_off) BeginAnew(slot);
}

void SlotDepartures::Drop(SlotId slot, uint64_t number) {
  records_->Write(Record::Kind::kDrop, slot, EncodeMove(number));
  streams_.slots().erase(slot);
}

}  // namespace clusterkit
