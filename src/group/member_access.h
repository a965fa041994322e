// What a Group needs of its node beyond the public interface.

#ifndef CLUSTERKIT_GROUP_MEMBER_ACCESS_H_
#define CLUSTERKIT_GROUP_MEMBER_ACCESS_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/group_worker.h"

namespace clusterkit {

class MemberAccess {
 public:
  // Makes the functions of `ownership.worker` the handlers, if there is a worker.
  // InvalidArgument: a handler is set beside the worker.
  static absl::Status UseWorker(Ownership& ownership);
  // Gives `worker`, which may be null, its handle and the member's messages. Those calls and the
  // callbacks of the handle go through `executor`, unless that is null. Loop thread only.
  static void Attach(const GroupHandle& member, GroupWorker* worker,
                     std::function<void(absl::AnyInvocable<void()>)> executor = nullptr);
  // Works like GroupHandle::Send, but calls `done` on the loop's thread.
  static absl::Status SendForClient(const GroupHandle& member, SlotId slot, std::string message,
                                    GroupHandle::OnReply done, absl::Duration timeout);
  static bool IsReady(const GroupHandle& member);  // See GroupHandle::SetReady.
  // Whether the member serves slots, and has further ones whose gain waits for their state.
  static bool AwaitsState(const GroupHandle& member);
  // Of the calls that the executor has got, no further one begins. Any thread.
  static void Abandon(const GroupHandle& member);
  // Tokens are checked against this clock, in nanoseconds, instead of the loop's. Both must tell
  // the same time. Other threads may then ask while the loop is being destroyed.
  static void UseClock(const GroupHandle& member, int64_t (*clock)());
  // TokenFor answers for this grant no longer. Any thread.
  static void EndTokens(const GroupHandle& member, const Grant& grant);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_MEMBER_ACCESS_H_
