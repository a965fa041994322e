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
// Of all slots together.
constexpr size_t kMostBytesWaiting = size_t{64} << 20;
// Slots that are looked into at a time.
constexpr size_t kMostLooks = 100;

}  // namespace

SlotDepartures::Peer* SlotDepartures::Reach(const ShardAssignment& assigned, const ShardId& shard,
                                            Instant now) {
  const auto found = peers_.find(shard);
  const bool up = found != peers_.end() && found->second.state == Peer::State::kUp;
  if (up && found->second.looked_up == assigned.version) return &found->second;
  const std::optional<ShardAssignment::Primary> leader = assigned.PrimaryOf(shard);
  const Endpoint to = leader ? leader->address : Endpoint();
  if (found != peers_.end()) {
    Peer& peer = found->second;
    const bool same = leader && peer.node == leader->id && peer.address == to;
    if (same && up) {
      peer.looked_up = assigned.version;
      return &peer;
    }
    if (same && (peer.state == Peer::State::kDialling || now - peer.since < kRepeat)) {
      return nullptr;
    }
    if (peer.state != Peer::State::kDown) effects_->hang_up.push_back(peer.link);
    Lose(shard, peer, now);
    peers_.erase(found);
  }
  if (!leader || to.host.empty()) return nullptr;
  Peer& peer = peers_[shard];
  peer.link = new_link_();
  peer.node = leader->id;
  peer.address = to;
  peer.since = now;
  effects_->dial.push_back({peer.link, to});
  return nullptr;
}

// What was on its way to this peer may not have arrived.
void SlotDepartures::Lose(const ShardId& shard, Peer& peer, Instant since) {
  peer = {peer.link, peer.node, peer.address, Peer::State::kDown, since};
  for (auto& [slot, departure] : departures_) {
    if (departure.to == shard) Restart(departure);
  }
  lost_link_ = true;
}

SlotDepartures::Peer* SlotDepartures::Find(LinkId link, ShardId* shard) {
  for (auto& [id, peer] : peers_) {
    if (peer.link != link || peer.state != Peer::State::kUp) continue;
    if (shard != nullptr) *shard = id;
    return &peer;
  }
  return nullptr;
}

void SlotDepartures::OnLinkUp(LinkId link) {
  for (auto& [shard, peer] : peers_) {
    if (peer.link == link) peer.state = Peer::State::kUp;
  }
}

void SlotDepartures::OnLinkDown(LinkId link) {
  for (auto& [shard, peer] : peers_) {
    if (peer.link == link) Lose(shard, peer, peer.since);
  }
}

std::vector<LinkId> SlotDepartures::links() const {
  std::vector<LinkId> links;
  for (const auto& [shard, peer] : peers_) {
    if (peer.state != Peer::State::kDown) links.push_back(peer.link);
  }
  return links;
}

bool SlotDepartures::TakeStandstill(const ShardAssignment& assigned, Instant now) {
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
    return now - failed_since >= patience_ && Judge(assigned, shard).lives;
  });
}

void SlotDepartures::GiveUpSilent(Instant now) {
  for (auto& [shard, peer] : peers_) {
    if (peer.under_way.empty() && !peer.asked) peer.heard = now;
    if (now - peer.heard <= patience_) continue;
    effects_->hang_up.push_back(peer.link);
    Lose(shard, peer, now);
  }
}

uint64_t SlotDepartures::bytes_copied() const {
  uint64_t bytes = 0;
  for (const auto& [slot, departure] : departures_) bytes += departure.bytes;
  return bytes;
}

size_t SlotDepartures::bytes_waiting() const {
  size_t bytes = 0;
  for (const auto& [slot, departure] : departures_) bytes += departure.change_bytes;
  return bytes;
}

void SlotDepartures::Advance(const ShardAssignment& assigned, bool leased, Instant now) {
  recorded_ = assigned.recorded();
  if (recorded_) DropTaken(assigned);
  NoteChanges();
  BoundChanges(now);
  GiveUpSilent(now);
  PayDebt(now);
  Choose(assigned, now);
  // Changes come first, as their slots are about to leave.
  for (const bool changes : {true, false}) {
    for (auto& [slot, departure] : departures_) {
      if (departure.step == Departure::Step::kAsks) continue;
      if (changes != (departure.step == Departure::Step::kFollows)) continue;
      Peer* peer = Reach(assigned, departure.to, now);
      if (peer == nullptr) continue;
      if (changes) {
        SendChanges(slot, departure, *peer);
      } else {
        SendPieces(slot, departure, *peer);
      }
    }
  }
  for (auto& [shard, peer] : peers_) Flush(peer);
  for (auto& [slot, departure] : departures_) Offer(slot, departure, assigned, now);
  HandOff(assigned, now);
  if (!leased) return;
  if (recorded_) CallOff(assigned);
  Ask(assigned, now);
}

// --- What is copied ------------------------------------------------------------------------------

void SlotDepartures::Restart(Departure& departure) {
  Departure next;
  next.to = departure.to;
  next.number = departure.number;
  next.empty = departure.empty;
  departure = std::move(next);
}

void SlotDepartures::NoteChanges() {
  const CopyLog& log = copy_->log();
  const uint64_t end = log.end().offset;
  if (noted_ < log.before().offset) {  // The log has forgotten some.
    for (auto& [slot, departure] : departures_) Restart(departure);
    noted_ = end;
  }
  if (departures_.empty()) noted_ = end;
  while (noted_ < end) {
    const RecordView record = log.At(++noted_);
    if (record.kind != Record::Kind::kChange || record.header.failed) continue;
    const auto found = departures_.find(record.slot);
    if (found == departures_.end() || found->second.at == Position()) continue;
    ++found->second.changed;
    found->second.changes.push_back(record.Copy());
    found->second.change_bytes += record.Bytes();
  }
}

// If there are too many, the last slots begin anew, and later. So the first ones get through.
void SlotDepartures::BoundChanges(Instant now) {
  size_t bytes = bytes_waiting();
  for (auto last = departures_.rbegin(); bytes > kMostBytesWaiting && last != departures_.rend();
       ++last) {
    auto& [slot, departure] = *last;
    // Clients wait for those that were handed off, and these do not change any more.
    if (departure.change_bytes == 0 || !copy_->ledger().leaving().contains(slot)) continue;
    bytes -= departure.change_bytes;
    Restart(departure);
    departure.again = now + patience_;
  }
}

void SlotDepartures::Choose(const ShardAssignment& assigned, Instant now) {
  const SlotLedger& ledger = copy_->ledger();
  std::erase_if(departures_, [&](const auto& departure) {
    const auto entry = ledger.Find(departure.first);
    return !entry || entry->peer != departure.second.to ||
           (entry->state == SlotLedger::State::kLeaving && !Judge(assigned, entry->peer).has_slots);
  });
  if (std::exchange(lost_link_, false)) PutOffExcess();
  for (const SlotId slot : ledger.handed_off()) {
    const auto [found, added] = departures_.try_emplace(slot);
    if (!added) continue;
    const SlotLedger::Entry entry = *ledger.Find(slot);
    found->second.to = entry.peer;
    found->second.number = entry.number;
    // The first slot of a shard goes without pieces, and so without its requests.
    const bool first =
        !Judge(assigned, entry.peer).has_slots || assigned.ShardOf(slot) == entry.peer;
    found->second.empty = IsEmpty(slot) && (first || !copy_->machine().requests().Has(slot));
  }
  // Those that wait for a lost shard may be many, so they are not looked at each time.
  const auto before = std::make_pair(departures_.size(), ledger.leaving().size());
  if (before == chose_ && now - chose_at_ < Service::kTick) return;
  chose_at_ = now;
  const auto awaited = std::ranges::count_if(ledger.handed_off(), [&](SlotId slot) {
    return Judge(assigned, ledger.Find(slot)->peer).lives;
  });
  size_t room =
      window_.Room(departures_.size() - ledger.handed_off().size(), static_cast<size_t>(awaited));
  for (const SlotId slot : ledger.leaving()) {
    if (room == 0) break;
    const SlotLedger::Entry entry = *ledger.Find(slot);
    if (!Judge(assigned, entry.peer).has_slots) continue;
    const auto [found, added] = departures_.try_emplace(slot);
    if (!added) continue;
    found->second.to = entry.peer;
    found->second.number = entry.number + 1;
    window_.OnBegun(now);
    --room;
  }
  chose_ = {departures_.size(), ledger.leaving().size()};
  BeginShard(assigned, now);
}

// A target with too many arrivals hangs up. It has the first slots already, so those get through
// if no others are sent with them.
void SlotDepartures::PutOffExcess() {
  window_.Narrow();
  size_t leaving = 0;
  std::erase_if(departures_, [&](const auto& departure) {
    return copy_->ledger().leaving().contains(departure.first) && ++leaving > MoveWindow::kNarrow &&
           departure.second.step == Departure::Step::kAsks;
  });
}

const SlotDepartures::Target& SlotDepartures::Judge(const ShardAssignment& assigned,
                                                    const ShardId& shard) {
  if (std::exchange(judged_, assigned.version) != assigned.version) targets_.clear();
  const auto [found, first] = targets_.try_emplace(shard);
  if (first) {
    const ShardAssignment::Census census = assigned.CensusOf(shard);
    const std::optional<ShardAssignment::Primary> primary = assigned.PrimaryOf(shard);
    const bool has_log = assigned.permanent || (primary && primary->has_slots);
    found->second = {census.lives, census.lives && has_log, census.online};
  }
  return found->second;
}

// A shard without slots has no log yet that could take anything. It begins with a slot in which
// there is nothing to lose.
void SlotDepartures::BeginShard(const ShardAssignment& assigned, Instant now) {
  const auto slot = NextEmpty(assigned, now);
  if (!slot || !MayLeave(assigned, *slot)) return;
  const Peer* peer = Reach(assigned, copy_->ledger().Find(*slot)->peer, now);
  if (peer == nullptr || !IsMarked(assigned, *slot, peer->node, now)) return;
  records_->Write(Record::Kind::kHandOff, *slot, EncodeMove(0));
}

bool SlotDepartures::MayBegin(const ShardAssignment& assigned, const ShardId& to, Instant now) {
  const Target& target = Judge(assigned, to);
  if (!target.lives || target.has_slots || target.copies < LeastCopies(assigned)) return false;
  const bool begins = std::any_of(departures_.begin(), departures_.end(), [&](const auto& other) {
    return other.second.to == to && other.second.empty;
  });
  return !begins && Reach(assigned, to, now) != nullptr;
}

bool SlotDepartures::IsEmpty(SlotId slot) {
  SlotPieces pieces = copy_->machine().Copy(slot);
  const absl::StatusOr<SlotPiece> first = copy_->machine().NextOf(pieces);
  return first.ok() && (first->data.empty() || first->of_requests);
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
    if (MayBegin(assigned, ledger.Find(*slot)->peer, now) && IsEmpty(*slot)) return *slot;
    ++look_from_.value;
  }
  return std::nullopt;
}

void SlotDepartures::Stay(SlotId slot) {
  SlotSet stays;
  stays.Add(slot);
  copy_->Write(Record::Kind::kPlan, slot, EncodePlan(stays, ShardId()));
  effects_->unmark.push_back(slot);
}

void SlotDepartures::OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now) {
  ShardId shard;
  Peer* peer = Find(link, &shard);
  if (peer == nullptr) return;
  peer->asked = false;
  peer->heard = now;
  answered_ = true;
  if (confirm.taken > peer->sent) {
    effects_->hang_up.push_back(link);
    return Lose(shard, *peer, now);
  }
  while (peer->sent - peer->under_way.size() < confirm.taken) {
    peer->bytes_under_way -= peer->under_way.front();
    peer->under_way.pop_front();
  }
}

// --- What is said of it --------------------------------------------------------------------------

bool SlotDepartures::IsMarked(const ShardAssignment& assigned, SlotId slot, const NodeId& target,
                              Instant now) {
  if (assigned.PeerOf(slot) == target) return true;
  const auto [asked, first] = marked_at_.try_emplace(slot, now);
  if (!first && now - asked->second < kRepeat) return false;
  asked->second = now;
  if (effects_->mark.empty() || effects_->mark.back().second != target) {
    effects_->mark.emplace_back(SlotSet(), target);
  }
  effects_->mark.back().first.Add(slot);
  return false;
}

void SlotDepartures::Offer(SlotId slot, Departure& departure, const ShardAssignment& assigned,
                           Instant now) {
  Stage stage = Stage::kPlanned;
  if (copy_->ledger().handed_off().contains(slot) && records_->IsSafe(slot)) {
    const bool sent = departure.step == Departure::Step::kFollows && departure.changes.empty();
    stage = departure.empty ? Stage::kEmpty : sent ? Stage::kComplete : Stage::kHandedOff;
  }
  const bool complete = stage == Stage::kEmpty || stage == Stage::kComplete;
  if (now < departure.again && (!complete || departure.complete)) return;
  Peer* peer = Reach(assigned, departure.to, now);
  // Only an owner can mark a slot. If the target has claimed it already, its answer was lost.
  const bool ours = assigned.slots.Contains(slot);
  if (peer == nullptr || (recorded_ && !Judge(assigned, departure.to).lives)) return;
  // The offer makes the target give up the move before, so a failover must not bring that back.
  if (recorded_ && stage == Stage::kPlanned && departure.number > 1 && !records_->IsSafe(slot))
    return;
  const bool needs_mark = ours && (!recorded_ || copy_->ledger().handed_off().contains(slot));
  if (needs_mark && !IsMarked(assigned, slot, peer->node, now)) return;
  departure.again = now + kRepeat;
  departure.complete = complete;
  peer->asked = true;
  const Position at = stage == Stage::kComplete ? departure.at : Position();
  const Watermarks marks =
      stage == Stage::kEmpty ? copy_->machine().requests().MarksCovering(slot) : Watermarks();
  effects_->send.emplace_back(peer->link, OfferMessage{slot, departure.number, stage, at, marks});
}

void SlotDepartures::OnHas(LinkId link, const HasMessage& has) {
  ShardId shard;
  Peer* peer = Find(link, &shard);
  if (peer == nullptr) return;
  peer->asked = false;
  if (has.at.offset == 0 && has.at.term != Epoch{}) return OnAnswer(shard, has);
  const auto found = departures_.find(has.slot);
  if (found == departures_.end() || found->second.to != shard) return;
  Departure& departure = found->second;
  if (departure.step != Departure::Step::kAsks) return;
  const bool fenced = has.number + 1 >= departure.number;
  if (recorded_ && !fenced && copy_->ledger().leaving().contains(has.slot)) return;
  if (has.number >= departure.number && copy_->ledger().leaving().contains(has.slot)) {
    departure.number = has.number + 1;
  } else if (Resume(has.slot, departure, has.at)) {
    return;
  }
  departure.step = Departure::Step::kCopies;
}

bool SlotDepartures::Resume(SlotId slot, Departure& departure, const Position& at) {
  const CopyLog& log = copy_->log();
  // A record that has failed at an earlier leader may have succeeded here.
  if (!log.Has(at) || copy_->machine().failed().succeeded() > at.offset) return false;
  for (uint64_t offset = at.offset + 1; offset <= noted_; ++offset) {
    const RecordView record = log.At(offset);
    if (record.kind != Record::Kind::kChange || record.header.failed || record.slot != slot)
      continue;
    departure.changes.push_back(record.Copy());
    departure.change_bytes += record.Bytes();
  }
  departure.at = at;
  departure.step = Departure::Step::kFollows;
  return true;
}

bool SlotDepartures::MayLeave(const ShardAssignment& assigned, SlotId slot) const {
  // The record would not become safe, and nobody would serve the slot.
  if (assigned.copies->state == ShardCopies::State::kTooFew) return false;
  const SlotLedger& ledger = copy_->ledger();
  // Without a slot this shard has no log for those that are on their way here.
  SlotSet others = assigned.slots, unclaimed = ledger.taken();
  unclaimed.Remove(others);
  others.Remove(slot);
  return (ledger.arriving().empty() && unclaimed.Empty()) || ledger.HasOneOf(others);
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
  departures_.erase(slot);
}

bool SlotDepartures::HasWhole(const Peer& peer, const Departure& departure) {
  const uint64_t confirmed = peer.sent - peer.under_way.size();
  return departure.step == Departure::Step::kFollows && confirmed >= departure.whole_with;
}

size_t SlotDepartures::WeightOf(const Departure& departure) {
  if (!departure.measured) return MoveWindow::kHeavy;
  return MoveWindow::Weight(departure.bytes + departure.change_bytes, departure.changed);
}

std::map<ShardId, SlotDepartures::Batch> SlotDepartures::Batches(Instant now) const {
  std::map<ShardId, Batch> batches;
  const bool gathers = window_.Gathers(now);
  for (const auto& [slot, departure] : departures_) {
    Batch& batch = batches[departure.to];
    if (copy_->ledger().handed_off().contains(slot)) {
      batch.weight += WeightOf(departure);
    } else if (gathers && !batch.asks) {
      const auto peer = peers_.find(departure.to);
      batch.asks = departure.step == Departure::Step::kAsks;
      batch.copies = batch.copies || peer == peers_.end() || !HasWhole(peer->second, departure);
    }
  }
  return batches;
}

void SlotDepartures::HandOff(const ShardAssignment& assigned, Instant now) {
  if (assigned.copies->state == ShardCopies::State::kTooFew) return ServeAgain();
  const SlotLedger& ledger = copy_->ledger();
  std::map<ShardId, Batch> batches = Batches(now);
  for (auto& [slot, departure] : departures_) {
    Batch& batch = batches[departure.to];
    if (batch.asks || !ledger.leaving().contains(slot)) continue;
    const auto found = peers_.find(departure.to);
    if (found == peers_.end() || found->second.state != Peer::State::kUp) continue;
    // With a record, the mark lets the target take the slot; see SlotArrivals::FenceEarlierMoves.
    if (recorded_ && departure.step == Departure::Step::kAsks) continue;
    const Peer& peer = found->second;
    const bool marked = IsMarked(assigned, slot, peer.node, now);
    const uint64_t confirmed = peer.sent - peer.under_way.size();
    const bool whole = HasWhole(peer, departure);
    const bool nearly = whole && departure.changes.size() <= kFewChanges &&
                        departure.change_bytes <= kFewChangeBytes;
    // From then on the target keeps a slot, and with that its log.
    const bool begun = confirmed >= departure.begun_with;
    if (!marked || !(nearly || (begun && departure.change_bytes > kMostChangeBytes))) continue;
    if (batch.copies || batch.weight + WeightOf(departure) > MoveWindow::kMostWeight) continue;
    if (Judge(assigned, departure.to).copies < LeastCopies(assigned) || !MayLeave(assigned, slot))
      continue;
    batch.weight += WeightOf(departure);
    records_->Write(Record::Kind::kHandOff, slot, EncodeMove(departure.number));
  }
}

void SlotDepartures::OnTaken(LinkId link, const TakenMessage& taken) {
  if (Peer* peer = Find(link)) peer->asked = false;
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

void SlotDepartures::Drop(SlotId slot, uint64_t number) {
  records_->Write(Record::Kind::kDrop, slot, EncodeMove(number));
  departures_.erase(slot);
}

}  // namespace clusterkit
