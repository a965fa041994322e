#include "group/member_state.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "metadata/hosting.h"

namespace clusterkit {
namespace {

absl::Status NotRunning() {
  return absl::FailedPreconditionError("this member has not joined, or has ended");
}

// Null unless the node has cluster metadata.
const metadata::Hosting* HostingOf(const ClusterView& view) {
  return view.record() != nullptr ? view.record()->hosting.get() : nullptr;
}

// Most views differ from the one before only in what no MemberInfo shows.
bool MayListOthers(const ClusterView& view, const ClusterView* before) {
  if (before == nullptr || HostingOf(view)->version != HostingOf(*before)->version) return true;
  bool differs = false;
  view.ForEachChange(*before, [&](const NodeView* was, const NodeView* is) {
    differs = differs || was == nullptr || is == nullptr || was->health != is->health ||
              was->client != is->client || was->bus != is->bus || was->details != is->details ||
              was->job.weight != is->job.weight;
  });
  return differs;
}

Roster::MemberList ListMembers(const ClusterView& view, const metadata::Content& content) {
  Roster::MemberList members;
  for (const auto& node : view.nodes()) {
    if (node->health == Health::kFail || content.Find(node->id) == nullptr) continue;
    MemberInfo& member =
        members.emplace_back(MemberInfo{node->id, node->client, node->details.metadata,
                                        node.get() == &view.self(), node->job.weight});
    if (member.address.host.empty()) member.address.host = node->bus.host;
    member.metadata.erase("seeking");  // The nodes of 0.4.0 set this key while they join.
  }
  return members;
}

}  // namespace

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
  if (GuardGate::Has(gate.closed, first) && (gate.IsShut(first) || !guards_.HasGuard(first)))
    return {};
  return Enter(slot, /*even_if_closed=*/false);
}

SlotGuard MemberState::Enter(SlotId slot, bool even_if_closed) {
  const SlotId first{static_cast<uint16_t>(partitions().Of(slot))};
  const auto is_shut = [&] { return !even_if_closed && guards_.gate().IsShut(first); };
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
  guards_.waker().Connect(std::move(wake));
  joined_ = true;
}

void MemberState::End() {
  {
    const std::lock_guard lock(tasks_mutex_);
    joined_ = false;
  }
  guards_.waker().Connect(nullptr);
}

absl::Status MemberState::Post(Task&& task) {
  if (origin_.inherited()) return NotRunning();
  {
    const std::lock_guard lock(tasks_mutex_);
    if (!joined_) return NotRunning();
    tasks_.push_back(std::move(task));
    if (has_tasks_.exchange(true)) return absl::OkStatus();  // The loop has been woken.
  }
  guards_.waker().Ring();
  return absl::OkStatus();
}

std::vector<MemberState::Task> MemberState::TakeTasks() {
  if (!has_tasks_) return {};
  const std::lock_guard lock(tasks_mutex_);
  has_tasks_ = false;
  return std::exchange(tasks_, {});
}

absl::Status MemberState::BeginSend(size_t bytes, bool of_client) {
  if (stops_sending_)
    return absl::FailedPreconditionError("this member is about to end: send from another one");
  const size_t parts = of_client ? 2 : 1;
  const bool too_many = ++sends_ > GroupHandle::kMaxOpenMessages / parts;
  const size_t open_bytes = send_bytes_ += bytes;
  if (!too_many && open_bytes <= GroupHandle::kMaxOpenMessageBytes / parts) return absl::OkStatus();
  EndSend(bytes);
  return absl::ResourceExhaustedError(
      absl::StrCat("a member may have ", GroupHandle::kMaxOpenMessages, " messages with ",
                   GroupHandle::kMaxOpenMessageBytes, " bytes open: wait for replies"));
}

void MemberState::EndSend(size_t bytes) {
  --sends_;
  send_bytes_ -= bytes;
}

void MemberState::SetYields(bool yields) {
  if (yields_.exchange(yields) != yields) guards_.waker().Ring();
}

absl::Status MemberState::OfferLoads(std::span<const SlotLoad> loads) {
  if (!joined_) return NotRunning();
  CLUSTERKIT_ASSIGN_OR_RETURN(std::vector<float> by_slot, LoadsBySlot(loads));
  {
    const std::lock_guard lock(loads_mutex_);
    loads_.swap(by_slot);
    if (has_loads_.exchange(true)) return absl::OkStatus();  // The loop has been woken.
  }
  guards_.waker().Ring();
  return absl::OkStatus();
}

std::vector<float> MemberState::TakeLoads() {
  if (!has_loads_) return {};
  const std::lock_guard lock(loads_mutex_);
  has_loads_ = false;
  return std::exchange(loads_, {});
}

// --- Roster --------------------------------------------------------------------------------------

std::shared_ptr<const Roster::MemberList> Roster::Publish(std::shared_ptr<const ClusterView> view) {
  const metadata::Hosting* hosting = HostingOf(*view);
  if (hosting == nullptr || std::exchange(seen_, view->version()) == view->version())
    return nullptr;
  const metadata::Content& content = *hosting->version->content;
  std::shared_ptr<const MemberList> changed;
  if (hosting->admitted && MayListOthers(*view, newest_.view.get())) {
    MemberList members = ListMembers(*view, content);
    if (members != *newest_.members)
      newest_.members = changed = std::make_shared<const MemberList>(std::move(members));
  }
  const metadata::GroupConfig* config = content.config.get();
  if (config != nullptr && config->VersionOfValue() > newest_.config->version) {
    newest_.config = std::make_shared<VersionedConfig>(
        VersionedConfig{config->VersionOfValue(), config->value.bytes});
  }
  newest_.values = content.config;
  if (hosting->admitted) newest_.view = std::move(view);
  for (Lane& lane : lanes_) {
    std::shared_ptr<const Edition> edition = std::make_shared<LaneEdition>(LaneEdition{newest_});
    const std::lock_guard lock(lane.mutex);
    lane.edition.swap(edition);
  }
  return changed;
}

std::shared_ptr<const Roster::Edition> Roster::Read() const {
  Lane& lane = lanes_[LaneOfThisThread()];
  const std::lock_guard lock(lane.mutex);
  return lane.edition;
}

std::shared_ptr<const MemberInfo> Roster::OwnerOf(SlotId slot) const {
  std::shared_ptr<const Edition> edition = Read();
  if (edition == nullptr || edition->view == nullptr || slot.value >= kSlotCount) return nullptr;
  const NodeId* owner = edition->view->slots().OwnerOf(slot);
  if (owner == nullptr) return nullptr;
  const MemberList& members = *edition->members;
  const auto member = std::ranges::lower_bound(members, *owner, {}, &MemberInfo::id);
  if (member == members.end() || member->id != *owner) return nullptr;
  return {std::move(edition), &*member};
}

Roster::MemberList Roster::Members() const {
  const std::shared_ptr<const Edition> edition = Read();
  return edition != nullptr ? *edition->members : MemberList();
}

std::string Roster::Value(std::string_view name) const {
  const std::shared_ptr<const Edition> edition = Read();
  if (edition == nullptr || edition->values == nullptr) return {};
  return std::string(edition->values->Find(name));
}

std::shared_ptr<const VersionedConfig> Roster::Config() const {
  std::shared_ptr<const Edition> edition = Read();
  if (edition == nullptr) return std::make_shared<VersionedConfig>();
  const VersionedConfig* config = edition->config.get();
  return {std::move(edition), config};
}

}  // namespace clusterkit
