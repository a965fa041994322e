#include "clusterkit/group_handle.h"

#include "group/member_state.h"

namespace clusterkit {

SlotGuard::~SlotGuard() {
  if (lane_ != nullptr) lane_->Leave(counted_at_, round_);
}

SlotGuard::operator bool() const {
  return token_ != 0 && !lane_->gate().origin.inherited() &&
         lane_->gate().TokenFor(slot_) == token_ && lane_->Counts(counted_at_, round_);
}

SlotGuard GroupHandle::Hold(SlotId slot) const {
  MemberState* state = MemberState::Behind(*this);
  return state != nullptr ? state->Hold(slot) : SlotGuard();
}

std::optional<uint64_t> GroupHandle::TokenFor(SlotId slot) const {
  const MemberState* state = MemberState::Behind(*this);
  return state != nullptr ? state->TokenFor(slot) : std::nullopt;
}

std::shared_ptr<const MemberInfo> GroupHandle::OwnerOf(SlotId slot) const {
  MemberState* state = MemberState::Behind(*this);
  return state != nullptr ? state->roster().OwnerOf(slot) : nullptr;
}

std::vector<MemberInfo> GroupHandle::Members() const {
  MemberState* state = MemberState::Behind(*this);
  return state != nullptr ? state->roster().Members() : std::vector<MemberInfo>();
}

std::shared_ptr<const VersionedConfig> GroupHandle::Config() const {
  MemberState* state = MemberState::Behind(*this);
  return state != nullptr ? state->roster().Config() : std::make_shared<VersionedConfig>();
}

int GroupHandle::partitions() const {
  return state_ != nullptr ? state_->partitions().count() : kSlotCount;
}

int GroupHandle::PartitionOf(std::string_view key) const {
  return (state_ != nullptr ? state_->partitions() : Partitions()).Of(SlotForKey(key));
}

std::vector<int> GroupHandle::PartitionsOf(const Grant& grant) const {
  std::vector<int> numbers;
  (state_ != nullptr ? state_->partitions() : Partitions())
      .Within(grant.slots)
      .ForEach([&](SlotId partition) { numbers.push_back(partition.value); });
  return numbers;
}

SlotGuard GroupHandle::HoldPartition(int partition) const {
  if (partition < 0 || partition >= partitions()) return {};
  return Hold(SlotId{static_cast<uint16_t>(partition)});
}

std::shared_ptr<const MemberInfo> GroupHandle::OwnerOfPartition(int partition) const {
  if (partition < 0 || partition >= partitions()) return nullptr;
  return OwnerOf(SlotId{static_cast<uint16_t>(partition)});
}

void GroupHandle::YieldSlots() {
  if (MemberState* state = MemberState::Behind(*this)) state->SetYields(true);
}

void GroupHandle::TakeSlots() {
  if (MemberState* state = MemberState::Behind(*this)) state->SetYields(false);
}

bool GroupHandle::yields() const { return state_ != nullptr && state_->yields(); }

absl::Status GroupHandle::ReportLoad(std::span<const SlotLoad> loads) {
  if (MemberState* state = MemberState::Behind(*this)) return state->OfferLoads(loads);
  return absl::FailedPreconditionError("this process is no member of a group");
}

}  // namespace clusterkit
