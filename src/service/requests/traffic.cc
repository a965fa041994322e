#include "service/requests/traffic.h"

#include <algorithm>
#include <utility>

#include "controller/placement/plan.h"

namespace clusterkit {

void TrafficMeter::Measure(const Traffic& total, bool leads, Instant now) {
  if (!leads) {
    started_.reset();
    per_second_.reset();
    if (now - led_at_ > 3 * kWindow) load_.reset();
    return;
  }
  led_at_ = now;
  if (started_ && now - *started_ < kWindow) return;
  const Traffic before = std::exchange(at_start_, total);
  const std::optional<Instant> started = std::exchange(started_, now);
  if (!started) return;
  const auto done = static_cast<double>(total.requests - before.requests);
  mean_latency_ = absl::Seconds((total.seconds - before.seconds) / std::max(done, 1.0));
  const auto rate = static_cast<uint64_t>(done / absl::ToDoubleSeconds(now - *started));
  const std::optional<uint64_t> earlier = std::exchange(per_second_, rate);
  if (!earlier) return;
  // The load follows only where both windows agree that it has risen, or fallen.
  const uint64_t known = load_.value_or(0);
  const uint64_t load = std::clamp(known, std::min(rate, *earlier), std::max(rate, *earlier));
  if (!load_ || load > known + known / 4 || load < known - known / 4)
    load_ = load < placement::kBusyLoad ? 0 : load;
}

}  // namespace clusterkit
