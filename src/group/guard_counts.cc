#include "group/guard_counts.h"

#include <algorithm>

namespace clusterkit {
namespace {

void SetBits(GuardGate::Bits& bits, const SlotSet& slots) {
  for (size_t i = 0; i < bits.size(); ++i) {
    if (slots.words()[i] != 0) bits[i] |= slots.words()[i];
  }
}

void ClearBits(GuardGate::Bits& bits, const SlotSet& slots) {
  for (size_t i = 0; i < bits.size(); ++i) {
    if (slots.words()[i] != 0) bits[i] &= ~slots.words()[i];
  }
}

}  // namespace

std::optional<uint64_t> GuardGate::TokenFor(SlotId slot) const {
  if (const auto now = clock.load()) return tokens->Find(slot, now);
  return tokens->Find(slot, [this] { return loop.Now(); });
}

void GuardLane::Leave(SlotId slot, uint32_t round) {
  std::atomic<uint64_t>& cell = cells_[slot.value];
  uint64_t seen = cell;
  do {
    if (RoundOf(seen) != round) return;
  } while (!cell.compare_exchange_weak(seen, seen - 1));
  if (CountOf(seen) == 1 && GuardGate::Has(gate_->closed, slot) && !gate_->origin.inherited())
    gate_->waker.Ring();
}

void GuardLane::Forget(SlotId slot) {
  const uint64_t seen = cells_[slot.value];
  if (CountOf(seen) > 0) cells_[slot.value] = uint64_t{RoundOf(seen) + 1} << 32;
}

GuardCounts::~GuardCounts() {
  for (const LanePointer* lane : lanes_) delete lane;
}

const std::shared_ptr<GuardLane>& GuardCounts::OwnLane() {
  std::atomic<const LanePointer*>& place = lanes_[LaneOfThisThread()];
  const LanePointer* lane = place;
  if (lane != nullptr) return *lane;
  auto made = std::make_unique<const LanePointer>(std::make_shared<GuardLane>(gate_));
  return place.compare_exchange_strong(lane, made.get()) ? *made.release() : *lane;
}

bool GuardCounts::HasGuard(SlotId slot) const {
  return std::ranges::any_of(lanes_, [slot](const LanePointer* lane) {
    return lane != nullptr && (*lane)->HasGuard(slot);
  });
}

void GuardCounts::Close(const SlotSet& slots) {
  SetBits(gate_->closed, slots);
  ClearBits(gate_->half_open, slots);
}

void GuardCounts::SetHalfOpen(const SlotSet& slots) {
  SetBits(gate_->half_open, slots);
  SetBits(gate_->closed, slots);
}

void GuardCounts::Open(const SlotSet& slots) {
  ClearBits(gate_->closed, slots);
  ClearBits(gate_->half_open, slots);
}

SlotSet GuardCounts::Guarded(const SlotSet& slots) const {
  SlotSet guarded;
  for (const LanePointer* lane : lanes_) {
    if (lane == nullptr) continue;
    slots.ForEach([&](SlotId slot) {
      if ((*lane)->HasGuard(slot)) guarded.Add(slot);
    });
  }
  return guarded;
}

void GuardCounts::Reset(const SlotSet& slots) {
  for (const LanePointer* lane : lanes_) {
    if (lane != nullptr) slots.ForEach([&](SlotId slot) { (*lane)->Forget(slot); });
  }
  Open(slots);
}

}  // namespace clusterkit
