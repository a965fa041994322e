// One small value in a store of the host's, with which a group survives the loss of all members but
// one. docs/groups.md is the manual, and examples/postgres_arbiter keeps the value in one row.

#ifndef CLUSTERKIT_ARBITER_H_
#define CLUSTERKIT_ARBITER_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace clusterkit {

// All members of a group use the same value, and nothing else changes it. The value is printable
// ASCII. The empty string stands for a value that was never set.
//
// Both calls must be linearizable and durable, so use the primary of a database, and no replica or
// cache. A member makes one call at a time, on a thread that does nothing else. A call may block,
// but give it a time limit of a few seconds: the member makes no other call until it returns.
// An exception counts as an error. The member logs each error, and tries again.
class Arbiter {
 public:
  static constexpr size_t kMaxValueBytes = 24 << 10;

  virtual ~Arbiter() = default;

  virtual absl::StatusOr<std::string> Read() = 0;
  // Replaces the value by `desired` if it is `expected`, in one atomic step, and returns whether it
  // did. After an error the value may have been replaced or not, or may still be replaced later.
  virtual absl::StatusOr<bool> CompareAndSet(std::string_view expected,
                                             std::string_view desired) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ARBITER_H_
