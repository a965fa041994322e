// The operator's way out of a founding that a lost disk has stalled.

#include "service/deployed.h"

namespace clusterkit::deployment_test {
namespace {

TEST_CASE("a founding that waits for a lost copy goes on when its founder forgets the former id") {
  Deployed nodes({.nodes = 4, .founder_copies = 2});
  sim::Cluster& cluster = nodes.cluster;
  const NodeId former = cluster.IdOf("n0");
  // The replica chooses its primary, and gets no data from it.
  nodes.site("n3").faults.port_cut = true;
  REQUIRE(
      nodes.Within(absl::Seconds(1), [&] { return nodes.View("n3")->self().primary == former; }));
  nodes.Wipe("n0");
  nodes.site("n3").faults.port_cut = false;
  nodes.Restart("n0");
  REQUIRE_FALSE(nodes.TakesWrites(absl::Seconds(10)));

  REQUIRE(cluster.node("n0").Forget(former) == absl::OkStatus());
  CHECK(nodes.TakesWrites(absl::Seconds(30)));
  CHECK(nodes.Within(absl::Seconds(30), [&] { return nodes.View("n3")->record() != nullptr; }));
  CHECK(nodes.CheckHistories() == kFine);
}

}  // namespace
}  // namespace clusterkit::deployment_test
