#include "clusterkit/group_handle.h"

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "group/group_member.h"
#include "group/member_state.h"

namespace clusterkit {

namespace {

absl::Status NoMember() {
  return absl::FailedPreconditionError("this process is no member of a group");
}

absl::Status PostTo(const GroupHandle& member, MemberState::Task&& task) {
  MemberState* state = MemberState::Behind(member);
  return state != nullptr ? state->Post(std::move(task)) : NoMember();
}

}  // namespace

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
  return NoMember();
}

absl::Status GroupHandle::SetWeight(int weight) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckWeight(weight));
  return PostTo(*this, [weight](GroupMember& member) { member.SetWeight(weight); });
}

absl::Status GroupHandle::SetMetadata(std::string key, std::string value) {
  NodeDetails details;
  for (MemberInfo& member : Members()) {
    if (member.self) details.metadata = std::move(member.metadata);
  }
  if (!value.empty()) details.metadata[key] = value;
  CLUSTERKIT_RETURN_IF_ERROR(details.Validate());
  return PostTo(*this, [key = std::move(key), value = std::move(value)](GroupMember& member) {
    member.SetMetadata(key, value);
  });
}

void GroupHandle::SetReady(bool ready) {
  if (MemberState* state = MemberState::Behind(*this)) state->SetReady(ready);
}

absl::Status GroupHandle::Send(SlotId slot, std::string message, OnReply done,
                               absl::Duration timeout) const {
  MemberState* state = MemberState::Behind(*this);
  if (state == nullptr) return NoMember();
  return Messenger::Submit(*state, {slot, std::move(message), std::move(done), timeout});
}

absl::Status GroupHandle::SetConfigAsync(
    std::string value, std::optional<uint64_t> if_version,
    absl::AnyInvocable<void(absl::StatusOr<uint64_t>)> done) const {
  metadata::ConfigRequest request{.if_version = if_version, .value = {std::move(value)}};
  CLUSTERKIT_RETURN_IF_ERROR(CheckSize(request));
  return PostTo(
      *this, [request = std::move(request), done = std::move(done)](GroupMember& member) mutable {
        member.Configure(std::move(request), std::move(done));
      });
}

absl::Status GroupHandle::CompareAndSet(std::string name, std::string expected, std::string desired,
                                        absl::AnyInvocable<void(absl::Status)> done) const {
  constexpr size_t kMaxNameBytes = 255;
  if (name.empty() || name.size() > kMaxNameBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("a name of ", name.size(), " bytes: 1 to ", kMaxNameBytes, " are allowed"));
  }
  metadata::ConfigRequest request{.if_version = std::nullopt,
                                  .value = {std::move(desired)},
                                  .expected = {std::move(name), {std::move(expected)}}};
  CLUSTERKIT_RETURN_IF_ERROR(CheckSize(request));
  auto then = [done = std::move(done)](const absl::StatusOr<uint64_t>& version) mutable {
    if (done) done(version.status());
  };
  return PostTo(
      *this, [request = std::move(request), then = std::move(then)](GroupMember& member) mutable {
        member.Configure(std::move(request), std::move(then));
      });
}

std::string GroupHandle::Value(std::string_view name) const {
  MemberState* state = MemberState::Behind(*this);
  return state != nullptr ? state->roster().Value(name) : std::string();
}

}  // namespace clusterkit
