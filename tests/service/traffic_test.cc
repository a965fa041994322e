// When a process is overloaded, and which load a shard reports.

#include "service/requests/traffic.h"

#include <cstdint>

#include "health/lag_scores.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

TEST_CASE("bursts are no overload, and an overload outlasts a standstill") {
  health::Overload overload;
  Instant now;
  const auto move = [&](int times, int millis) {
    while (times-- > 0) overload.OnQueueMoved(now = now + absl::Milliseconds(millis));
    return overload.Lasts(now);
  };
  CHECK_FALSE(move(10, 1000));
  CHECK_FALSE(move(8, 100));
  CHECK(move(3, 100));
  CHECK(move(1, 1900));
  CHECK_FALSE(move(1, 1900));
}

TEST_CASE("much pending work is overload only if a queue has just moved") {
  health::Overload overload;
  const auto at = [](int millis) { return Instant() + absl::Milliseconds(millis); };
  const auto lasts = [&](int millis) {
    overload.OnMuchPending(at(millis));
    return overload.Lasts(at(millis));
  };
  CHECK_FALSE(lasts(0));
  overload.OnQueueMoved(at(0));
  CHECK_FALSE(lasts(500));
  overload.OnQueueMoved(at(1000));
  CHECK(lasts(1400));
  CHECK(lasts(3900));
  CHECK_FALSE(lasts(4000));
}

TEST_CASE("a shard's load is what has lasted, and outlasts a handover") {
  TrafficMeter meter;
  Traffic total;
  Instant now;
  const auto run = [&](int seconds, int rate, bool leads = true) {
    for (; seconds > 0; --seconds) {
      for (int i = 0; i < rate; ++i) total.Add(2'000'000);
      meter.Measure(total, leads, now = now + absl::Seconds(1));
    }
    return meter.load();
  };
  CHECK(run(11, 10) == uint64_t{0});
  CHECK(run(5, 1000) == uint64_t{0});
  CHECK(meter.per_second() == 1000);
  CHECK(absl::AbsDuration(meter.mean_latency() - absl::Milliseconds(2)) < absl::Microseconds(1));
  CHECK(run(5, 1000) == uint64_t{1000});
  CHECK(run(20, 900) == uint64_t{1000});
  CHECK(run(12, 0, /*leads=*/false) == uint64_t{1000});
  CHECK(!run(5, 0, /*leads=*/false));
}

}  // namespace
}  // namespace clusterkit
