// Randomness from the system, without the exceptions of std::random_device.

#ifndef CLUSTERKIT_SRC_OS_RANDOM_SEED_H_
#define CLUSTERKIT_SRC_OS_RANDOM_SEED_H_

#include <fcntl.h>
#include <sys/random.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "os/shortage.h"

namespace clusterkit::os {

// Identities are made of it, so there is no weaker substitute. FailedPrecondition: there is none.
inline absl::StatusOr<uint64_t> RandomSeed() {
  uint64_t seed = 0;
  constexpr ssize_t kSize = sizeof(seed);
  if (getrandom(&seed, kSize, GRND_NONBLOCK) == kSize) return seed;
  // A sandbox may forbid that call, and early in a boot it would have to wait.
  const int file = open("/dev/urandom", O_RDONLY | O_CLOEXEC);
  const bool whole = file >= 0 && read(file, &seed, kSize) == kSize;
  const int error = errno;
  if (file >= 0) close(file);
  if (whole) return seed;
  return absl::FailedPreconditionError(
      absl::StrCat("the system gives no random numbers: allow this process to call getrandom() or "
                   "to read /dev/urandom, which fails with: ",
                   ErrorText(error)));
}

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_SRC_OS_RANDOM_SEED_H_
