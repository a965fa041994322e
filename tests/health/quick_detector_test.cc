// One voter of three, which watches the two others.

#include "health/quick_detector.h"

#include <algorithm>
#include <string>

#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

// Node 2 goes on beating and misses node 3, whose last beat came at time zero.
struct Watcher {
  Watcher() {
    detector.SetVoters({Node(1), Node(2), Node(3)}, {});
    detector.SetWatchers({Node(2), Node(3)}, now);
    detector.OnProbe(Node(2), Probe(), now);
    detector.OnProbe(Node(3), Probe(), now);
  }
  // Runs the timers, each so much too late, and returns when node 3 fails.
  absl::Duration TimeToFail(absl::Duration late, bool second_voter_beats = true) {
    while (now.since_origin < absl::Seconds(10)) {
      now = std::max(now, detector.NextDeadline() + late);
      if (!detector.Advance(now).failed.empty()) break;
      if (!second_voter_beats) continue;
      detector.OnProbe(Node(2), Probe(), now);
      if (!detector.OnProbe(Node(2), {Probe::Kind::kVerdict, {Node(3)}}, now).failed.empty()) break;
    }
    return now.since_origin;
  }

  health::QuickDetector detector{Node(1)};
  Instant now;
};

TEST_CASE("a silent node fails after a beat and both margins") {
  CHECK(Watcher().TimeToFail(absl::ZeroDuration()) == absl::Milliseconds(700));
}

TEST_CASE("a voter whose timers are always late takes longer, and still concludes") {
  const absl::Duration took = Watcher().TimeToFail(absl::Milliseconds(30));
  CHECK(took > absl::Milliseconds(800));
  CHECK(took < absl::Seconds(2));
}

TEST_CASE("a voter that hears no other voter fails nobody") {
  CHECK(Watcher().TimeToFail(absl::ZeroDuration(), false) >= absl::Seconds(10));
}

TEST_CASE("a voter allows for long round trips, but not for a single one") {
  Watcher watcher;
  watcher.detector.OnRoundTrip(Node(3), absl::Milliseconds(100));
  watcher.detector.OnRoundTrip(Node(3), absl::Seconds(2));
  CHECK(watcher.TimeToFail(absl::ZeroDuration()) == absl::Milliseconds(900));
}

TEST_CASE("a probe that is cut short, or names too many nodes, is refused") {
  Probe probe{Probe::Kind::kAlert, {Node(1), Node(2)}};
  const std::string bytes = Encode(probe);
  CHECK(DecodeProbe(bytes) == probe);
  CHECK_FALSE(DecodeControlMessage(bytes));
  for (size_t size = 0; size < bytes.size(); ++size)
    CHECK_FALSE(DecodeProbe(bytes.substr(0, size)));
  probe.subjects.resize(kMaxMembers + 1);
  CHECK_FALSE(DecodeProbe(Encode(probe)));
}

}  // namespace
}  // namespace clusterkit::metadata::test
