#include "service/splits/slot_departures.h"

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

bool Lives(const ShardAssignment& assigned, const ShardId& shard) {
  const ShardAssignment::Relative* target = assigned.FindRelative(shard);
  return target != nullptr && target->lives;
}

bool HasEnoughCopies(const ShardAssignment& assigned, const ShardId& shard) {
  const ShardAssignment::Relative* target = assigned.FindRelative(shard);
  return target != nullptr && target->online >= assigned.recorded_min_copies.value_or(1);
}

}  // namespace

bool SlotDepartures::TakeStall(const ShardAssignment& assigned, Instant now) {
  const SlotLedger& ledger = copy_->ledger();
  const Instant failed_since = std::exchange(target_failed_since_, std::nullopt).value_or(now);
  if (std::exchange(answered_, false)) return false;
  // The target may have claimed some of the slots before it fell silent.
  return std::ranges::any_of(ledger.handed_off(), [&](SlotId slot) {
    if (!assigned.slots.Contains(slot)) return false;
    const ShardAssignment::Relative* target = assigned.FindRelative(ledger.Find(slot)->peer);
    if (target == nullptr || target->health != Health::kFail) return target != nullptr;
    // A target that has failed gets a successor at once, unless only this node does not hear it.
    target_failed_since_ = failed_since;
    return now - failed_since >= targets_.patience() && target->lives;
  });
}

void SlotDepartures::Advance(const ShardAssignment& assigned, bool leased, Instant now) {
  DropTaken(assigned);
  streams_.Gather(now);
  targets_.GiveUpSilent(now);
  Choose(assigned, now);
  streams_.Send(assigned, now);
  for (auto& [slot, departure] : streams_.slots()) Offer(slot, departure, assigned, now);
  HandOff(assigned, now);
  if (!leased) return;
  DropAbandoned(assigned);
  CallOff(assigned);
}

// --- What is copied ------------------------------------------------------------------------------

void SlotDepartures::Choose(const ShardAssignment& assigned, Instant now) {
  const SlotLedger& ledger = copy_->ledger();
  std::erase_if(streams_.slots(), [&](const auto& departure) {
    const auto entry = ledger.Find(departure.first);
    return !entry || entry->peer != departure.second.to ||
           (entry->state == SlotLedger::State::kLeaving && !Lives(assigned, entry->peer));
  });
  if (std::exchange(lost_link_, false)) PutOffExcess();
  for (const SlotId slot : ledger.handed_off()) {
    const auto [found, added] = streams_.slots().try_emplace(slot);
    const bool looks_again = !found->second.empty.has_value() && now - chose_at_ >= Service::kTick;
    if (!added && !looks_again) continue;
    const SlotLedger::Entry entry = *ledger.Find(slot);
    found->second.to = entry.peer;
    found->second.number = entry.number;
    found->second.empty = copy_->machine().requests().Has(slot) ? false : IsEmpty(slot);
  }
  // Those that wait for a lost shard may be many, so they are not looked at each time.
  const auto before = std::make_pair(streams_.slots().size(), ledger.leaving().size());
  if (before == chose_ && now - chose_at_ < Service::kTick) return;
  chose_at_ = now;
  const auto awaited = std::ranges::count_if(
      ledger.handed_off(), [&](SlotId slot) { return Lives(assigned, ledger.Find(slot)->peer); });
  size_t room = window_.Room(streams_.slots().size() - ledger.handed_off().size(),
                             static_cast<size_t>(awaited));
  for (const SlotId slot : ledger.leaving()) {
    if (room == 0) break;
    const SlotLedger::Entry entry = *ledger.Find(slot);
    if (!Lives(assigned, entry.peer)) continue;
    const auto [found, added] = streams_.slots().try_emplace(slot);
    if (!added) continue;
    found->second.to = entry.peer;
    found->second.number = entry.number + 1;
    window_.OnBegun(now);
    --room;
  }
  chose_ = {streams_.slots().size(), ledger.leaving().size()};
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

std::optional<bool> SlotDepartures::IsEmpty(SlotId slot) {
  SlotPieces pieces = copy_->machine().Copy(slot);
  const absl::StatusOr<SlotPiece> first = copy_->machine().NextOf(slot, pieces);
  if (!first.ok()) return std::nullopt;
  return first->data.empty() || first->of_requests;
}

// --- What is said of it --------------------------------------------------------------------------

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
  if (peer == nullptr || !Lives(assigned, departure.to)) return;
  // The offer makes the target give up the move before, so a failover must not bring that back.
  if (stage == Stage::kPlanned && departure.number > 1 && !records_->IsSafe(slot)) return;
  // If the target has claimed the slot already, its answer was lost.
  if (assigned.slots.Contains(slot) && copy_->ledger().handed_off().contains(slot) &&
      !assigned.MayClaim({peer->node, departure.to}, slot))
    return;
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
  const auto found = streams_.slots().find(has.slot);
  if (found == streams_.slots().end() || found->second.to != shard) return;
  SlotStream& departure = found->second;
  if (departure.step != SlotStream::Step::kAsks) return;
  const bool fenced = has.number + 1 >= departure.number;
  if (!fenced && copy_->ledger().leaving().contains(has.slot)) return;
  if (has.number >= departure.number && copy_->ledger().leaving().contains(has.slot)) {
    departure.number = has.number + 1;
  } else if (streams_.Resume(has.slot, departure, has.at)) {
    return;
  }
  departure.step = SlotStream::Step::kCopies;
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
    // The export lets the target take the slot; see SlotArrivals::FenceEarlierMoves.
    if (departure.step == SlotStream::Step::kAsks) continue;
    const Peer& peer = *found;
    if (!assigned.MayClaim({peer.node, departure.to}, slot)) continue;
    const bool whole = departure.IsWholeAt(peer);
    const bool nearly = whole && departure.changes.size() <= kFewChanges &&
                        departure.change_bytes <= kFewChangeBytes;
    const bool begun = peer.confirmed() >= departure.begun_with;
    if (!nearly && !(begun && departure.change_bytes > kMostChangeBytes)) continue;
    if (batch.copies || batch.weight + departure.Weight() > MoveWindow::kMostWeight) continue;
    if (!HasEnoughCopies(assigned, departure.to)) continue;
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
  taken_[taken.slot] = taken.number;
}

// The target's word alone does not make this shard drop the data.
void SlotDepartures::DropTaken(const ShardAssignment& assigned) {
  std::erase_if(taken_, [&](const auto& taken) {
    const auto [slot, number] = taken;
    if (!copy_->ledger().handed_off().contains(slot)) return true;
    if (assigned.slots.Contains(slot)) return false;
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
    if (assigned.FindRelative(ledger.Find(slot)->peer) == nullptr) abandoned.push_back(slot);
  }
  for (const SlotId slot : abandoned) Drop(slot, ledger.Find(slot)->number);
}

// The slot is served again once the metadata no longer exports it.
void SlotDepartures::CallOff(const ShardAssignment& assigned) {
  std::vector<SlotId> called_off;
  for (const SlotId slot : copy_->ledger().handed_off()) {
    if (assigned.slots.Contains(slot) && !assigned.Exports(slot) &&
        !Lives(assigned, copy_->ledger().Find(slot)->peer))
      called_off.push_back(slot);
  }
  for (const SlotId slot : called_off) BeginAnew(slot);
}

void SlotDepartures::Drop(SlotId slot, uint64_t number) {
  records_->Write(Record::Kind::kDrop, slot, EncodeMove(number));
  streams_.slots().erase(slot);
}

}  // namespace clusterkit
