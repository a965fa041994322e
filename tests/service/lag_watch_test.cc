// Which copies count as late, and which load a shard reports.

#include "service/replication/lag_watch.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "engine/hosted/overload.h"
#include "service/requests/traffic.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

// Each 10 ms brings an entry, which copy n confirms `millis[n]` later. Returns who is reported.
std::vector<int> LateCopies(const std::vector<int>& millis, bool backlogged = false,
                            int step = 10) {
  record::Holdups holdups(absl::Milliseconds(100));
  LagWatch watch;
  std::vector<LagWatch::Copy> copies(millis.size());
  Instant now;
  for (int at = 0; at < 20'000; at += step) {
    now = Instant() + absl::Milliseconds(at);
    for (size_t n = 0; n < millis.size(); ++n) {
      copies[n].node.bytes[0] = static_cast<uint8_t>(n);
      copies[n].offset = static_cast<uint64_t>(std::max(at - millis[n], 0) / 10);
      copies[n].awaited = true;
    }
    watch.Advance({copies, 2, static_cast<uint64_t>(at / 10), backlogged, now}, holdups);
  }
  std::vector<int> late;
  for (const record::Holdup& holdup : holdups.Report(now)) late.push_back(holdup.node.bytes[0]);
  return late;
}

TEST_CASE("a copy is late only beside others that are far quicker") {
  CHECK(LateCopies({10, 10, 300}) == std::vector{2});
  CHECK(LateCopies({300, 10, 10}) == std::vector{0});
  CHECK(LateCopies({10, 10, 100}).empty());
  CHECK(LateCopies({10, 300, 300}).empty());
  CHECK(LateCopies({200, 250, 800}).empty());
  CHECK(LateCopies({10, 10, 10, 300, 300}) == std::vector{3, 4});
  CHECK(LateCopies({10, 10, 10, 300, 340}) == std::vector{3, 4});
}

TEST_CASE("neither overload nor a pause of the leader makes a copy late") {
  CHECK(LateCopies({10, 10, 300}, /*backlogged=*/true).empty());
  CHECK(LateCopies({10, 10, 1500}, /*backlogged=*/false, /*step=*/200).empty());
}

TEST_CASE("bursts are no overload, and an overload outlasts a standstill") {
  record::Overload overload;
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
