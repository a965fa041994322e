// What a member of a group shares with the threads of its program, behind each GroupHandle.

#ifndef CLUSTERKIT_SRC_NODE_GRANTS_MEMBER_STATE_H_
#define CLUSTERKIT_SRC_NODE_GRANTS_MEMBER_STATE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/group_handle.h"
#include "model/partitions.h"
#include "model/token_table.h"
#include "node/grants/guard_counts.h"
#include "node/grants/roster.h"
#include "os/origin.h"

namespace clusterkit {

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

#endif  // CLUSTERKIT_SRC_NODE_GRANTS_MEMBER_STATE_H_
