// A copy that restarts while the other copies of its shard stay down.

#include <algorithm>
#include <string>
#include <vector>

#include "admin/overview/assessment.h"
#include "service/grey_nodes.h"

namespace clusterkit::deployment_test {
namespace {

TEST_CASE("a restarted copy waits for another in-sync copy, or for a recovery") {
  GreyNodes nodes(5);
  const placement::Shard shard = nodes.service("n0").shards().at(0);
  const Name restored = nodes.MachineOf(shard.primary);
  std::vector<Name> away;
  for (const placement::Copy& copy : shard.copies) {
    if (copy.node != shard.primary) away.push_back(nodes.MachineOf(copy.node));
  }
  nodes.site(restored).volume.TakeSnapshot();
  REQUIRE(nodes.TakesWrites());
  for (const Name& name : nodes.cluster.names()) nodes.cluster.Crash(name);
  nodes.site(restored).volume.RollBack();
  for (const Name& name : nodes.cluster.names()) {
    if (!std::ranges::contains(away, name)) nodes.Restart(name);
  }
  CHECK_FALSE(nodes.TakesWrites(absl::Seconds(20)));
  CHECK(nodes.CheckHistories() == kFine);
  CHECK(nodes.Said("or run clusterkit-ctl recover"));
  const admin::Assessment assessment = admin::Assess(nodes.person.At(restored).Glance().value());
  CHECK(std::ranges::any_of(assessment.findings, [](const auto& finding) {
    return finding.text.contains("to vouch for a restarted one");
  }));

  SECTION("another copy returns") {
    nodes.Restart(away[0]);
    CHECK(nodes.TakesWrites(absl::Seconds(20)));
    CHECK(nodes.CheckHistories() == kFine);
  }
  SECTION("an operator gives the others up") {
    Node& node = nodes.cluster.node(restored);
    const RecoveryPlan plan = node.PlanRecovery().value();
    CHECK(plan.lost_voters.empty());
    CHECK(std::ranges::contains(plan.shards, shard.id, &RecoveryPlan::Shard::id));
    REQUIRE(node.Recover(plan) == absl::OkStatus());
    CHECK(nodes.TakesWrites(absl::Seconds(20)));
  }
}

}  // namespace
}  // namespace clusterkit::deployment_test
