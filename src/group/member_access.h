// What a Group needs of its node beyond the public interface.

#ifndef CLUSTERKIT_GROUP_MEMBER_ACCESS_H_
#define CLUSTERKIT_GROUP_MEMBER_ACCESS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/group_worker.h"

namespace clusterkit {

class MemberAccess {
 public:
  // Makes the functions of `ownership.worker` the handlers, if there is a worker.
  // InvalidArgument: a handler is set beside the worker.
  static absl::Status UseWorker(Ownership& ownership);
  // Tokens are checked against this clock, in nanoseconds, instead of the loop's. Both must tell
  // the same time. Other threads may then ask while the loop is being destroyed.
  static void UseClock(const GroupHandle& member, int64_t (*clock)());
  // TokenFor answers for this grant no longer. Any thread.
  static void EndTokens(const GroupHandle& member, const Grant& grant);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_MEMBER_ACCESS_H_
