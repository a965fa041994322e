// An arbiter is one small value in an external store, such as a row of your database. With an
// arbiter, a group survives the loss of all members but one, where otherwise it needs a majority.
//
//   options->arbiter = std::make_shared<MyArbiter>(database);  // Before Group::Start.
//
// The components `kubernetes` and `postgres` each have one. docs/groups.md is the manual.

#ifndef CLUSTERKIT_ARBITER_H_
#define CLUSTERKIT_ARBITER_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace clusterkit {

// The interface that you implement for your store. All members of a group must use the same stored
// value, and nothing else may change it. The value is printable ASCII of at most kMaxValueBytes.
// The empty string stands for a value that was never set.
//
// Both functions must be linearizable and durable, so use the primary of your database, and never a
// replica or a cache. A member makes one call at a time, on a thread that does nothing else. A call
// may block, but give it a timeout of a few seconds, because the member makes no other call until
// this one returns. An exception counts as an error. The member logs each error and tries again.
class Arbiter {
 public:
  static constexpr size_t kMaxValueBytes = 24 << 10;
  static constexpr size_t kMaxValueBytesWithPods = 512 << 10;  // If OwnPod() is not empty.

  virtual ~Arbiter() = default;

  // Returns the stored value, or the empty string if none was ever set.
  virtual absl::StatusOr<std::string> Read() = 0;
  // If the stored value equals `expected`, replaces it with `desired`, in one atomic step. Returns
  // whether the value was replaced. An error means that the outcome is unknown: the value may have
  // been replaced or not, or may still be replaced later.
  virtual absl::StatusOr<bool> CompareAndSet(std::string_view expected,
                                             std::string_view desired) = 0;

  // Override these two only if the store also knows for sure which processes have ended, as an
  // orchestrator does. The group then outlasts 15 minutes without the store, and not 10 seconds.
  //
  // Returns the id of the pod in which this process runs, and must not block. A pod is a set of
  // processes that share their ports, and its id never returns once the pod has ended. The id has
  // 1 to 64 letters, digits and hyphens, or the member does not start.
  virtual std::string OwnPod() const { return ""; }
  // Returns the ids of all pods that may still run a member, and perhaps others. A pod that is left
  // out must have ended for good, so the list must not come from a cache.
  virtual absl::StatusOr<std::vector<std::string>> ListPods() {
    return absl::UnimplementedError("an arbiter that overrides OwnPod must override ListPods too");
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ARBITER_H_
