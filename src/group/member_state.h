// What a member of a group shares with the threads of its program, behind each GroupHandle.

#ifndef CLUSTERKIT_GROUP_MEMBER_STATE_H_
#define CLUSTERKIT_GROUP_MEMBER_STATE_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "adapters/os/origin.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/group_handle.h"
#include "group/guard_counts.h"
#include "group/lanes.h"
#include "group/token_table.h"
#include "metadata/group_content.h"
#include "slots/partitions.h"

namespace clusterkit {

class GroupMember;
class GroupWorker;

// Who the members of a group are, and who owns what, for any thread to read.
//
// One thread publishes. Each lane has its own lock and reference count, so readers of different
// lanes share nothing that they write to.
class Roster {
 public:
  using MemberList = std::vector<MemberInfo>;

  // Takes only the configuration from the view of a node that is no member. Returns the members if
  // they have changed, or else null.
  std::shared_ptr<const MemberList> Publish(std::shared_ptr<const ClusterView> view);

  // As in GroupHandle.
  std::shared_ptr<const MemberInfo> OwnerOf(SlotId slot) const;
  MemberList Members() const;
  std::shared_ptr<const VersionedConfig> Config() const;
  std::string Value(std::string_view name) const;

 private:
  struct Edition {
    std::shared_ptr<const ClusterView> view;  // Null: the node has not been a member yet.
    std::shared_ptr<const MemberList> members = std::make_shared<MemberList>();
    std::shared_ptr<const VersionedConfig> config = std::make_shared<VersionedConfig>();
    std::shared_ptr<const metadata::GroupConfig> values;  // Null: none was ever set.
  };
  struct alignas(kCacheLineBytes) LaneEdition : Edition {};
  struct alignas(kCacheLineBytes) Lane {
    std::mutex mutex;
    std::shared_ptr<const Edition> edition;  // Guarded by `mutex`. Null: there is none yet.
  };

  std::shared_ptr<const Edition> Read() const;

  // Only the publisher uses these two.
  std::optional<uint64_t> seen_;  // The version of the last view.
  Edition newest_;
  mutable std::array<Lane, kLanes> lanes_;
};

// The load of each slot. InvalidArgument: see SlotLoad.
absl::StatusOr<std::vector<float>> LoadsBySlot(std::span<const SlotLoad> loads);

// Thread-safe, but for the parts that say otherwise. It may outlive the node.
class MemberState : public std::enable_shared_from_this<MemberState> {
 public:
  using Task = absl::AnyInvocable<void(GroupMember&) &&>;
  // Where the calls of WorkerCalls go. Loop thread only.
  struct Program {
    GroupWorker* worker = nullptr;
    std::function<void(absl::AnyInvocable<void()>)> executor;  // Null: they run on the loop.
  };

  explicit MemberState(const EventLoop& loop) : guards_(loop) {}

  static GroupHandle Handle(std::shared_ptr<MemberState> state);
  // Null for a handle of no group, and in a forked child.
  static MemberState* Behind(const GroupHandle& handle);

  std::optional<uint64_t> TokenFor(SlotId slot) const { return guards_.gate().TokenFor(slot); }
  SlotGuard Hold(SlotId slot);
  // Loop thread only. REQUIRES: the slot is open, or its move still waits for guards.
  SlotGuard HoldClosed(SlotId slot) { return Enter(slot, /*even_if_closed=*/true); }

  // Has the loop run `task`. Returns FailedPrecondition if the member does not run.
  absl::Status Post(Task&& task);
  std::vector<Task> TakeTasks();

  // Counts a message that the program sends, until EndSend(). Returns the errors of its limits,
  // of which the messages of clients get half.
  absl::Status BeginSend(size_t bytes, bool of_client);
  void EndSend(size_t bytes);
  void SetStopsSending(bool stops) { stops_sending_ = stops; }

  // The loop has begun, or has ceased, to act on the requests of other threads.
  void Join(Partitions partitions, std::function<void()> wake);
  void End();
  Partitions partitions() const { return Partitions(partitions_); }

  void SetYields(bool yields);
  bool yields() const { return yields_; }
  void SetReady(bool ready) { ready_ = ready; }
  bool ready() const { return ready_; }
  void SetAwaitsState(bool awaits) { awaits_state_ = awaits; }
  bool awaits_state() const { return awaits_state_; }
  void Abandon() { abandoned_ = true; }
  bool abandoned() const { return abandoned_; }
  absl::Status OfferLoads(std::span<const SlotLoad> loads);
  // Empty: none were offered since the last call.
  std::vector<float> TakeLoads();

  const std::shared_ptr<TokenTable>& tokens() const { return guards_.gate().tokens; }
  GuardCounts& guards() { return guards_; }
  Roster& roster() { return roster_; }
  Program& program() { return program_; }

 private:
  SlotGuard Enter(SlotId slot, bool even_if_closed);

  const os::Origin origin_;
  std::atomic<int> partitions_ = 0;
  std::atomic<bool> joined_ = false, yields_ = false, has_loads_ = false;
  std::atomic<bool> ready_ = true, stops_sending_ = false, has_tasks_ = false, abandoned_ = false;
  std::atomic<bool> awaits_state_ = false;
  std::atomic<size_t> sends_ = 0, send_bytes_ = 0;
  Program program_;
  std::mutex tasks_mutex_;
  std::vector<Task> tasks_;  // Guarded by `tasks_mutex_`.
  GuardCounts guards_;
  Roster roster_;
  std::mutex loads_mutex_;
  std::vector<float> loads_;  // Guarded by `loads_mutex_`.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_MEMBER_STATE_H_
