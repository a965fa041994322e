#include "node/grants/member_state.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace clusterkit {

absl::StatusOr<std::vector<float>> LoadsBySlot(std::span<const SlotLoad> loads) {
  std::vector<float> by_slot(kSlotCount);
  for (const auto& [slot, load] : loads) {
    CLUSTERKIT_RETURN_IF_ERROR(MakeSlotId(slot.value).status());
    const bool in_range = load >= 0 && load <= SlotLoad::kMax;
    if (!in_range) {
      return absl::InvalidArgumentError(absl::StrCat("the load of slot ", slot.value, " is ", load,
                                                     ", so the report is dropped: 0 to ",
                                                     SlotLoad::kMax, " are allowed"));
    }
    by_slot[slot.value] += static_cast<float>(load);
  }
  return by_slot;
}

GroupHandle MemberState::Handle(std::shared_ptr<MemberState> state) {
  GroupHandle handle;
  handle.state_ = std::move(state);
  return handle;
}

MemberState* MemberState::Behind(const GroupHandle& handle) {
  MemberState* state = handle.state_.get();
  return state != nullptr && !state->origin_.inherited() ? state : nullptr;
}

SlotGuard MemberState::Hold(SlotId slot) {
  // Most requests for the slots of other members end here, and write to no memory.
  if (slot.value >= kSlotCount || tokens()->TokenOf(slot) == 0) return {};
  // A partition moves as a whole, so all its guards count at the slot of its number.
  const SlotId first{static_cast<uint16_t>(partitions().Of(slot))};
  const GuardGate& gate = guards_.gate();
  const auto is_shut = [&] {
    return GuardGate::Has(gate.closed, first) && !GuardGate::Has(gate.ajar, first);
  };
  if (GuardGate::Has(gate.closed, first) && (is_shut() || !guards_.HasGuard(first))) return {};
  const std::shared_ptr<GuardLane>& lane = guards_.OwnLane();
  SlotGuard guard;
  guard.lane_ = lane;
  guard.slot_ = slot;
  guard.counted_at_ = first;
  guard.round_ = lane->Enter(first);
  if (!is_shut()) guard.token_ = TokenFor(slot).value_or(0);
  // If this thread has slept meanwhile, the token may be of a later grant than the count.
  if (guard.token_ == 0 || !lane->Counts(first, guard.round_)) return {};
  return guard;
}

void MemberState::Join(Partitions partitions, std::function<void()> wake) {
  partitions_ = partitions.stated();
  guards_.bell().Connect(std::move(wake));
  joined_ = true;
}

void MemberState::End() {
  joined_ = false;
  guards_.bell().Connect(nullptr);
}

void MemberState::SetYields(bool yields) {
  if (yields_.exchange(yields) != yields) guards_.bell().Ring();
}

absl::Status MemberState::OfferLoads(std::span<const SlotLoad> loads) {
  if (!joined_) return absl::FailedPreconditionError("this member has not joined, or has ended");
  CLUSTERKIT_ASSIGN_OR_RETURN(std::vector<float> by_slot, LoadsBySlot(loads));
  {
    const std::lock_guard lock(loads_mutex_);
    loads_.swap(by_slot);
    if (has_loads_.exchange(true)) return absl::OkStatus();  // The loop has been woken.
  }
  guards_.bell().Ring();
  return absl::OkStatus();
}

std::vector<float> MemberState::TakeLoads() {
  if (!has_loads_) return {};
  const std::lock_guard lock(loads_mutex_);
  has_loads_ = false;
  return std::exchange(loads_, {});
}

}  // namespace clusterkit
