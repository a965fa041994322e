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
#include <vector>

#include "absl/status/statusor.h"
#include "adapters/os/origin.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/group_handle.h"
#include "group/guard_counts.h"
#include "group/lanes.h"
#include "group/token_table.h"
#include "slots/partitions.h"

namespace clusterkit {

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

 private:
  struct Edition {
    std::shared_ptr<const ClusterView> view;  // Null: the node has not been a member yet.
    std::shared_ptr<const MemberList> members = std::make_shared<MemberList>();
    std::shared_ptr<const VersionedConfig> config = std::make_shared<VersionedConfig>();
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
class MemberState {
 public:
  explicit MemberState(const EventLoop& loop) : guards_(loop) {}

  static GroupHandle Handle(std::shared_ptr<MemberState> state);
  // Null for a handle of no group, and in a forked child.
  static MemberState* Behind(const GroupHandle& handle);

  std::optional<uint64_t> TokenFor(SlotId slot) const { return guards_.gate().TokenFor(slot); }
  SlotGuard Hold(SlotId slot);

  // The loop has begun, or has ceased, to act on the requests of other threads.
  void Join(Partitions partitions, std::function<void()> wake);
  void End();
  Partitions partitions() const { return Partitions(partitions_); }

  void SetYields(bool yields);
  bool yields() const { return yields_; }
  absl::Status OfferLoads(std::span<const SlotLoad> loads);
  // Empty: none were offered since the last call.
  std::vector<float> TakeLoads();

  const std::shared_ptr<TokenTable>& tokens() const { return guards_.gate().tokens; }
  GuardCounts& guards() { return guards_; }
  Roster& roster() { return roster_; }

 private:
  const os::Origin origin_;
  std::atomic<int> partitions_ = 0;
  std::atomic<bool> joined_ = false, yields_ = false, has_loads_ = false;
  GuardCounts guards_;
  Roster roster_;
  std::mutex loads_mutex_;
  std::vector<float> loads_;  // Guarded by `loads_mutex_`.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_MEMBER_STATE_H_
