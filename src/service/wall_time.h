// Wall-clock times as the data plane has them: whole microseconds since the Unix epoch.

#ifndef CLUSTERKIT_SERVICE_WALL_TIME_H_
#define CLUSTERKIT_SERVICE_WALL_TIME_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "service/bytes.h"

namespace clusterkit {

// How far RequestKey::since may be ahead of a leader's time.
inline constexpr uint64_t kMostLeadMicros = 60'000'000;

// Times out of range become the first or the last one.
inline uint64_t MicrosOf(absl::Time time) {
  return static_cast<uint64_t>(
      std::clamp<int64_t>(absl::ToUnixMicros(time), 0, static_cast<int64_t>(kLatestTime)));
}
inline absl::Time TimeOf(uint64_t micros) {
  return absl::FromUnixMicros(static_cast<int64_t>(micros));
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_WALL_TIME_H_
