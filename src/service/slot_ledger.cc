#include "service/slot_ledger.h"

#include <algorithm>

#include "service/bytes.h"

namespace clusterkit {

std::optional<SlotLedger::Entry> SlotLedger::Find(SlotId slot) const {
  const auto found = entries_.find(slot);
  if (found == entries_.end()) return std::nullopt;
  return found->second;
}

bool SlotLedger::Serves(SlotId slot) const {
  if (arriving_.contains(slot)) return false;
  const auto found = entries_.find(slot);
  return found == entries_.end() || found->second.state == State::kOwned ||
         found->second.state == State::kLeaving;
}

bool SlotLedger::HasOneOf(const SlotSet& slots) const {
  SlotSet here = slots;
  here.Remove(away_);
  return !here.Empty();
}

void SlotLedger::Set(SlotId slot, const Entry& entry) {
  leaving_.erase(slot);
  handed_off_.erase(slot);
  taken_.Remove(slot);
  away_.Remove(slot);
  if (entry.state == State::kLeaving) leaving_.insert(slot);
  if (entry.state == State::kHandedOff) handed_off_.insert(slot);
  if (entry.number > 0 && (entry.state == State::kOwned || entry.state == State::kLeaving)) {
    taken_.Add(slot);
  }
  if (entry.state == State::kHandedOff || entry.state == State::kGone) away_.Add(slot);
  if (entry == Entry()) {
    entries_.erase(slot);
  } else {
    entries_[slot] = entry;
  }
}

void SlotLedger::Plan(const SlotSet& slots, const ShardId& to) {
  slots.ForEach([&](SlotId slot) {
    if (!Serves(slot)) return;
    Entry entry = Find(slot).value_or(Entry());
    entry.state = to.IsZero() ? State::kOwned : State::kLeaving;
    entry.peer = to;
    Set(slot, entry);
  });
}

void SlotLedger::HandOff(SlotId slot, uint64_t number) {
  if (!leaving_.contains(slot)) return;
  Entry entry = entries_[slot];
  entry.number = std::max(entry.number + 1, number);
  entry.state = State::kHandedOff;
  Set(slot, entry);
}

bool SlotLedger::Take(SlotId slot, uint64_t number) {
  if (number <= Find(slot).value_or(Entry()).number) return false;
  Set(slot, {number, State::kOwned, ShardId()});
  Forget(slot);
  return true;
}

bool SlotLedger::Drop(SlotId slot, uint64_t number) {
  const Entry entry = Find(slot).value_or(Entry());
  if (entry.state != State::kHandedOff || entry.number != number) return false;
  Set(slot, {number, State::kGone, ShardId()});
  return true;
}

bool SlotLedger::Fence(SlotId slot, uint64_t number) {
  if (number <= Find(slot).value_or(Entry()).number) return false;
  Set(slot, {number, State::kGone, ShardId()});
  Forget(slot);
  return true;
}

void SlotLedger::Keep(SlotId slot, uint64_t number) {
  if (!handed_off_.contains(slot)) return;
  Set(slot, {std::max(entries_[slot].number + 1, number), State::kOwned, ShardId()});
}

std::string SlotLedger::EncodeArriving() const {
  BytesWriter out;
  out.Number(arriving_.size());
  for (const auto& [slot, arrival] : arriving_) {
    out.Number(slot.value);
    out.Number(arrival.number);
    out.Number(arrival.pieces);
    out.At(arrival.at);
  }
  return out.Take();
}

// Runs of neighbours with equal entries: how many slots lie between, how many there are, the entry.
std::string SlotLedger::EncodeMoved() const {
  BytesWriter out;
  uint32_t behind = 0;
  for (auto first = entries_.begin(); first != entries_.end();) {
    auto next = first;
    uint32_t end = first->first.value;
    while (next != entries_.end() && next->first.value == end && next->second == first->second) {
      ++next;
      ++end;
    }
    out.Number(first->first.value - behind);
    out.Number(end - first->first.value);
    out.Number(first->second.number);
    out.Number(static_cast<uint64_t>(first->second.state));
    out.Id(first->second.peer);
    behind = end;
    first = next;
  }
  return out.Take();
}

bool SlotLedger::Decode(std::string_view text) {
  *this = SlotLedger();
  BytesReader in(text);
  for (uint64_t left = in.Count(); left > 0 && in.ok(); --left) {
    const SlotId arriving = in.Slot();
    Arrival arrival;
    arrival.number = in.Number();
    arrival.pieces = in.Number();
    arrival.at = in.At();
    arriving_[arriving] = arrival;
  }
  if (!in.ok()) {
    *this = SlotLedger();
    return false;
  }
  uint64_t slot = 0;
  while (!in.rest().empty()) {
    slot += in.Number(kSlotCount);
    const uint64_t end = slot + in.Number(kSlotCount);
    Entry entry;
    entry.number = in.Number();
    entry.state = static_cast<State>(in.Number(static_cast<uint64_t>(State::kGone)));
    in.Id(entry.peer);
    if (!in.ok() || end > kSlotCount) {
      *this = SlotLedger();
      return false;
    }
    for (; slot < end; ++slot) Set(SlotId{static_cast<uint16_t>(slot)}, entry);
  }
  return true;
}

}  // namespace clusterkit
