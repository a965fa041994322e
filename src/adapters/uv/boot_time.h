// The clock of a uv::Loop.

#ifndef CLUSTERKIT_ADAPTERS_UV_BOOT_TIME_H_
#define CLUSTERKIT_ADAPTERS_UV_BOOT_TIME_H_

#include <cstdint>
#include <ctime>

#include "base/check.h"
#include "clusterkit/time.h"

namespace clusterkit::uv {

// CLOCK_BOOTTIME, because libuv's own clock stands still while the machine is suspended.
inline int64_t BootNanos() {
  timespec ts;
  CLUSTERKIT_CHECK(clock_gettime(CLOCK_BOOTTIME, &ts) == 0);
  return int64_t{ts.tv_sec} * 1'000'000'000 + ts.tv_nsec;
}
inline Instant BootTime() { return {absl::Nanoseconds(BootNanos())}; }

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_BOOT_TIME_H_
