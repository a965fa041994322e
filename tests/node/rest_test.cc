// How often a node wakes while nothing happens.

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

// Three primaries with a replica each, seen by the first, long after its start.
CoreWithPeers QuietCluster() {
  Options options = Options::Loopback();
  options.node_timeout = absl::Seconds(15);
  options.require_full_coverage = false;  // These nodes own few slots.
  CoreWithPeers cluster(ViewBuilder(3).Replica(11, 1).Replica(12, 2).Replica(13, 3), 1, options);
  cluster.Advance(absl::Minutes(1));
  return cluster;
}

absl::Duration UntilNextTick(const CoreWithPeers& cluster) {
  return cluster.core().NextDeadline() - cluster.now();
}

TEST_CASE("a node wakes once a second while everybody is well") {
  CoreWithPeers cluster = QuietCluster();
  const Instant end = cluster.now() + absl::Seconds(60);
  int ticks = 0;
  for (; cluster.now() < end; ++ticks) cluster.Advance(UntilNextTick(cluster));
  CHECK(ticks <= 61);
  CHECK(cluster.core().view().serve_until() > cluster.now());
}

TEST_CASE("a node looks ten times a second while a peer owes it an answer") {
  CoreWithPeers cluster = QuietCluster();
  cluster.Silence(2);
  cluster.Advance(absl::Seconds(9));  // Long enough for a ping.
  CHECK(UntilNextTick(cluster) <= absl::Milliseconds(100));
}

TEST_CASE("a node looks again soon when a link of its breaks") {
  CoreWithPeers cluster = QuietCluster();
  cluster.Advance(absl::Milliseconds(300));
  cluster.Kill(2);
  CHECK(UntilNextTick(cluster) <= absl::Milliseconds(100));
}

}  // namespace
}  // namespace clusterkit
