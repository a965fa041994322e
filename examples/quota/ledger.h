// The database of the quota service. main.cc supplies PostgreSQL, and simulated_test.cc a map.
//
// All functions may be called from several threads. The error Unavailable means that nothing was
// changed, so the caller may try again. After Unknown, the change may have taken effect.

#ifndef CLUSTERKIT_EXAMPLES_QUOTA_LEDGER_H_
#define CLUSTERKIT_EXAMPLES_QUOTA_LEDGER_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"

// Keeps a count and a token for each tenant, and refuses a smaller token with Unavailable.
class Ledger {
 public:
  virtual ~Ledger() = default;
  // Stores the token and returns the count, in one step. No former owner can write after it.
  virtual absl::StatusOr<int64_t> FenceAndLoad(const std::string& tenant, uint64_t token) = 0;
  // Also refuses if the count is not `before`, because an earlier write has arrived late.
  virtual absl::Status Save(const std::string& tenant, uint64_t token, int64_t before,
                            int64_t after) = 0;
};

#endif  // CLUSTERKIT_EXAMPLES_QUOTA_LEDGER_H_
