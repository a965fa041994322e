// The requests that a shard has done, and their rate.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_TRAFFIC_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_TRAFFIC_H_

#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "clusterkit/time.h"

namespace clusterkit {

struct Traffic {
  uint64_t requests = 0;
  double seconds = 0;  // The sum of their latencies.

  void Add(int64_t nanoseconds) {
    ++requests;
    seconds += static_cast<double>(nanoseconds) * 1e-9;
  }
};

// Thread-compatible.
class TrafficMeter {
 public:
  static constexpr absl::Duration kWindow = absl::Seconds(5);

  // Call it about once a second. `leads`: this replica is the primary.
  void Measure(const Traffic& total, bool leads, Instant now);

  // Of the last whole window.
  uint64_t per_second() const { return per_second_.value_or(0); }
  absl::Duration mean_latency() const { return mean_latency_; }
  // For ReplicaReport::load: what two windows in a row have had, so that no burst moves a primary.
  // It changes only by a quarter or more, and outlasts the role until a successor has measured.
  std::optional<uint64_t> load() const { return load_; }

 private:
  Traffic at_start_;
  std::optional<Instant> started_;
  Instant led_at_;
  std::optional<uint64_t> per_second_, load_;
  absl::Duration mean_latency_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_TRAFFIC_H_
