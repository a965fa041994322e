#include "service/storage/slot_ledger.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "service/bytes.h"

namespace clusterkit {
namespace {

std::string EncodeArrival(SlotId slot, const SlotLedger::Arrival& arrival) {
  BytesWriter out;
  out.Number(slot.value);
  out.Number(arrival.number);
  out.Number(arrival.pieces);
  out.At(arrival.at);
  return out.Take();
}

}  // namespace

std::optional<SlotLedger::Entry> SlotLedger::Find(SlotId slot) const {
  const auto found = runs_.upper_bound(slot.value);
  if (found == runs_.end() || found->second.first > slot.value) return std::nullopt;
  return found->second.entry;
}

bool SlotLedger::Serves(SlotId slot) const {
  return !away_.Contains(slot) && (arriving_.empty() || !arriving_.contains(slot));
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
  SetInRuns(slot.value, entry);
  moved_text_.reset();
}

void SlotLedger::SetInRuns(uint32_t slot, const Entry& entry) {
  if (const auto around = runs_.upper_bound(slot);
      around != runs_.end() && around->second.first <= slot) {
    const Run whole = around->second;
    around->second.first = slot + 1;
    if (around->first == slot + 1) runs_.erase(around);
    if (whole.first < slot) runs_.emplace(slot, whole);
  }
  if (entry == Entry()) return;
  uint32_t first = slot;
  if (const auto before = runs_.find(slot);
      before != runs_.end() && before->second.entry == entry) {
    first = before->second.first;
    runs_.erase(before);
  }
  const auto behind = runs_.upper_bound(slot);
  if (behind != runs_.end() && behind->second == Run(slot + 1, entry)) {
    behind->second.first = first;
  } else {
    runs_.emplace(slot + 1, Run(first, entry));
  }
}

void SlotLedger::Arrive(SlotId slot, const Arrival& arrival) {
  arriving_[slot] = arrival;
  if (arriving_ends_.empty()) return;
  // Hundreds of slots may be arriving, so only this one is encoded.
  auto own = std::ranges::lower_bound(arriving_ends_, std::pair(slot, size_t{0}));
  const size_t begin = own == arriving_ends_.begin() ? 0 : std::prev(own)->second;
  if (own == arriving_ends_.end() || own->first != slot) {
    own = arriving_ends_.emplace(own, slot, begin);
  }
  const size_t before = own->second - begin;
  const std::string text = EncodeArrival(slot, arrival);
  arriving_text_.replace(begin, before, text);
  if (text.size() == before) return;
  for (; own != arriving_ends_.end(); ++own) own->second = own->second + text.size() - before;
}

bool SlotLedger::Forget(SlotId slot) {
  if (arriving_.erase(slot) == 0) return false;
  if (arriving_ends_.empty()) return true;
  auto own = std::ranges::lower_bound(arriving_ends_, std::pair(slot, size_t{0}));
  const size_t begin = own == arriving_ends_.begin() ? 0 : std::prev(own)->second;
  const size_t length = own->second - begin;
  arriving_text_.erase(begin, length);
  for (own = arriving_ends_.erase(own); own != arriving_ends_.end(); ++own) own->second -= length;
  return true;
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
  Entry entry = *Find(slot);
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
  Set(slot, {std::max(Find(slot)->number + 1, number), State::kOwned, ShardId()});
}

std::string SlotLedger::EncodeArriving() const {
  if (arriving_ends_.empty()) {
    arriving_text_.clear();
    for (const auto& [slot, arrival] : arriving_) {
      arriving_text_ += EncodeArrival(slot, arrival);
      arriving_ends_.emplace_back(slot, arriving_text_.size());
    }
  }
  BytesWriter out;
  out.Number(arriving_.size());
  return out.Take().append(arriving_text_);
}

// Runs of neighbours with equal entries: how many slots lie between, how many there are, the entry.
const std::string& SlotLedger::EncodeMoved() const {
  if (moved_text_) return *moved_text_;
  BytesWriter out;
  uint32_t behind = 0;
  for (const auto& [end, run] : runs_) {
    out.Number(run.first - behind);
    out.Number(end - run.first);
    out.Number(run.entry.number);
    out.Number(static_cast<uint64_t>(run.entry.state));
    out.Id(run.entry.peer);
    behind = end;
  }
  return moved_text_.emplace(out.Take());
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
