// A node loses its disk, and its successor has another address, as a pod does.

#include <algorithm>
#include <optional>

#include "admin/overview/assessment.h"
#include "service/grey_nodes.h"

namespace clusterkit::deployment_test {
namespace {

int Survives(GreyNodes& nodes, const Name& name) {
  return admin::Assess(nodes.person.At(name).Glance().value()).survives;
}

TEST_CASE("a lost node's successor gets its copies soon, and is not ready without them") {
  GreyNodes nodes(GENERATE(3, 5));
  nodes.cluster.Crash("n1");
  nodes.cluster.Advance(GENERATE(absl::ZeroDuration(), absl::Seconds(10)));
  const Name heir = nodes.Grow();
  REQUIRE(nodes.Within(absl::Seconds(30), [&] { return nodes.IsReady(heir); }));
  CHECK(Survives(nodes, heir) >= 1);
  CHECK(nodes.CheckHistories() == kFine);
}

TEST_CASE("a successor becomes ready although the lost node's zone keeps its vote") {
  GreyNodes nodes(3);
  nodes.cluster.Crash("n1");  // Its successor is in the zone of n0.
  const Name heir = nodes.Grow();
  REQUIRE(nodes.Within(absl::Minutes(2), [&] { return nodes.IsReady(heir); }));
}

TEST_CASE("a successor that restarts is still not ready while it lacks copies") {
  GreyNodes nodes(3);
  nodes.cluster.Crash("n1");
  const Name heir = nodes.Grow();
  const auto in_sync = [&] {
    const placement::Copy own{nodes.cluster.IdOf(heir), placement::Copy::State::kInSync};
    return std::ranges::count_if(nodes.service("n0").shards(), [&](const placement::Shard& shard) {
      return std::ranges::contains(shard.copies, own);
    });
  };
  REQUIRE(nodes.cluster.AdvanceUntil([&] { return in_sync() > 0; }, absl::Seconds(30)));
  nodes.service("n0").PauseCluster(true);
  nodes.Restart(heir);
  nodes.cluster.Advance(absl::Seconds(20));
  REQUIRE(in_sync() < std::ssize(nodes.service("n0").shards()));
  CHECK_FALSE(nodes.IsReady(heir));
}

TEST_CASE("a node that restarts with all its copies is ready beside a failed node") {
  GreyNodes nodes(4);
  nodes.cluster.Crash("n1");
  nodes.Restart("n2");
  CHECK(nodes.Within(absl::Seconds(15), [&] { return nodes.IsReady("n2"); }));
}

TEST_CASE("a new node is not ready while it lacks copies, and the others stay ready") {
  GreyNodes nodes(3);
  nodes.service("n0").PauseCluster(true);
  nodes.cluster.Advance(absl::Seconds(1));
  nodes.cluster.Crash("n1");
  const Name heir = nodes.Grow();
  nodes.cluster.Advance(absl::Seconds(20));
  REQUIRE(nodes.service(heir).status().ready);
  CHECK_FALSE(nodes.IsReady(heir));
  CHECK(nodes.IsReady("n0"));
}

TEST_CASE("a node that is stopped stays while a new copy is filled from its last one") {
  GreyNodes::Setup setup = GreyNodes::SetupOf(7, absl::Minutes(5), absl::Seconds(1));
  setup.service.placement.shards = 1;
  GreyNodes nodes(setup);
  const placement::Shard shard = nodes.service("n0").shards().at(0);
  const Name last = nodes.MachineOf(shard.primary);
  const auto fills = [&] {
    return std::ranges::contains(nodes.service(last).shards().at(0).copies,
                                 placement::Copy::State::kFilling, &placement::Copy::state);
  };
  for (const placement::Copy& copy : shard.copies) {
    if (copy.node != shard.primary) nodes.cluster.Crash(nodes.MachineOf(copy.node));
  }
  for (const Name& name : nodes.Running()) nodes.site(name).faults.sync_hangs = name != last;
  REQUIRE(nodes.Within(absl::Seconds(10), fills));
  nodes.Terminate(last);
  nodes.cluster.Advance(absl::Seconds(8));
  REQUIRE(nodes.cluster.Running(last));
  for (const Name& name : nodes.Running()) nodes.site(name).faults.sync_hangs = false;
  REQUIRE(nodes.Within(absl::Seconds(10), [&] { return !nodes.cluster.Running(last); }));
  CHECK(nodes.MachineOf(nodes.service(nodes.Running().at(0)).shards().at(0).primary) != last);
}

}  // namespace
}  // namespace clusterkit::deployment_test
