// Whether one of three voters keeps its seat while it is dead, for the sake of its zone.

#include <algorithm>

#include "service/deployed.h"

namespace clusterkit::deployment_test {
namespace {

// n2 is the voter that dies.
struct ThreeVoters : Deployed {
  explicit ThreeVoters(int zones) : Deployed({.zones = zones, .asks = false}) {
    cluster.Advance(absl::Seconds(6));
    REQUIRE(StillVotes());
  }
  bool StillVotes() { return std::ranges::count(View("n0")->record()->voters, victim) > 0; }
  bool IsForgottenWithin(absl::Duration time) {
    return Within(time, [this] { return View("n0")->Find(victim) == nullptr; });
  }

  const NodeId victim = cluster.IdOf("n2");
  const absl::Duration retire_after = Options::Loopback().RetireAfter();
};

TEST_CASE("a dead voter is replaced although a restart has made all nodes forget its zone") {
  ThreeVoters nodes(/*zones=*/2);
  nodes.Wipe("n2");
  nodes.Restart("n0");
  nodes.Restart("n1");
  if (GENERATE(false, true)) {
    nodes.Restart("n2");
    CHECK(nodes.IsForgottenWithin(nodes.retire_after / 2));
  } else {
    nodes.Grow();
    CHECK(nodes.IsForgottenWithin(2 * nodes.retire_after));
  }
}

TEST_CASE("a dead voter is replaced if a node of another zone answers at its address") {
  ThreeVoters nodes(/*zones=*/3);
  nodes.Wipe("n2");
  nodes.Restart("n2");
  Options options = nodes.cluster.node("n2").options();
  options.details.metadata[NodeDetails::kZone] = "zone-0";
  REQUIRE(nodes.cluster.node("n2").Reconfigure(options) == absl::OkStatus());
  CHECK(nodes.IsForgottenWithin(nodes.retire_after / 2));
}

TEST_CASE("a dead voter keeps the seat of the third zone through a long outage") {
  ThreeVoters nodes(/*zones=*/3);
  nodes.Grow();
  nodes.cluster.Advance(absl::Seconds(3));
  nodes.cluster.Crash("n2");
  nodes.cluster.Advance(2 * nodes.retire_after);
  CHECK(nodes.StillVotes());
}

}  // namespace
}  // namespace clusterkit::deployment_test
