// When a member of a group that answers pings loses its slots all the same.

#include "health/owner_watch.h"

#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

// The member holds its term, and has confirmed its slots.
struct WatchedOwner {
  using Stall = health::OwnerWatch::Stall;

  WatchedOwner() {
    shard.primary = Node(1);
    shard.slots.Add(SlotSet::Of({SlotId{0}, SlotId{9}}));
    shard.term = report.term = Epoch{1};
    shard.config_epoch = report.config_epoch = Epoch{1};
    report.state = OwnerReport::State::kHolds;
    report.release_timeout = 3 * options.node_timeout;
    REQUIRE(After(10) == Stall::kNone);
  }
  Stall After(double node_timeouts, bool heard = true) {
    now = now + node_timeouts * options.node_timeout;
    return watch.Watch(shard, heard ? &report : nullptr, now);
  }

  Options options;
  health::OwnerWatch watch{options};
  ShardDescriptor shard;
  OwnerReport report;
  Instant now;
};

TEST_CASE_METHOD(WatchedOwner, "a member stalls if it confirms no slots for a node timeout") {
  const bool heard = GENERATE(false, true);
  if (heard) shard.config_epoch = Epoch{2};
  CHECK(After(0, heard) == Stall::kNone);
  CHECK(After(0.75, heard) == Stall::kNone);
  CHECK(After(0.25, heard) == Stall::kGrants);
  watch.Restart();
  CHECK(After(0, heard) == Stall::kNone);
}

TEST_CASE_METHOD(WatchedOwner, "a member that follows its moving slots one change behind is well") {
  for (int change = 0; change < 10; ++change) {
    report.config_epoch = shard.config_epoch;
    ++shard.config_epoch.value;
    CHECK(After(0.75) == Stall::kNone);
  }
}

TEST_CASE_METHOD(WatchedOwner, "a member gets its own timeout and a node timeout for a release") {
  shard.revocation = Revocation{7, shard.slots};
  CHECK(After(0) == Stall::kNone);
  CHECK(After(4) == Stall::kNone);
  CHECK(After(0.25) == Stall::kRevocation);
  shard.revocation->at = 8;
  CHECK(After(0) == Stall::kNone);
}

TEST_CASE_METHOD(WatchedOwner, "a member stalls with its fourth short term in a row") {
  const auto end_term_after = [&](double node_timeouts) {
    report.term = shard.term = Epoch{shard.term.value + 1};
    return After(node_timeouts);
  };
  for (const double length : {1, 1, 1, 2, 1, 1, 1}) CHECK(end_term_after(length) == Stall::kNone);
  CHECK(end_term_after(1) == Stall::kLease);
}

}  // namespace
}  // namespace clusterkit::metadata::test
