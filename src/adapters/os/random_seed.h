// Randomness from the system, without the exceptions of std::random_device.

#ifndef CLUSTERKIT_ADAPTERS_OS_RANDOM_SEED_H_
#define CLUSTERKIT_ADAPTERS_OS_RANDOM_SEED_H_

#include <sys/random.h>

#include <cerrno>
#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "adapters/os/shortage.h"

namespace clusterkit::os {

// Identities are made of it, so there is no weaker substitute. FailedPrecondition: there is none.
inline absl::StatusOr<uint64_t> RandomSeed() {
  uint64_t seed = 0;
  if (getentropy(&seed, sizeof(seed)) == 0) return seed;
  return absl::FailedPreconditionError(absl::StrCat(
      "the system gives no random numbers: allow this process to call getrandom(), which fails "
      "with: ",
      ErrorText(errno)));
}

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_ADAPTERS_OS_RANDOM_SEED_H_
