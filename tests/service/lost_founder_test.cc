// The operator's ways out when founders are lost for good.

#include <string>

#include "service/deployed.h"
#include "sim/servers/operator.h"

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

TEST_CASE("one recovery gives up a lost shard and the move to it, and names both") {
  Deployed nodes({.nodes = 3, .founder_copies = 1});
  REQUIRE(nodes.Settle() == kFine);
  sim::Cluster& cluster = nodes.cluster;
  const SlotId slot = Deployed::CountedSlot(0);
  // The delay lets the target die while the slot is on its way.
  cluster.SetFaults("n0", "n1", {.latency = absl::Milliseconds(100)});
  Service& source = nodes.service("n0");
  REQUIRE(source.MoveSlots(SlotSet::Of({slot, slot}), cluster.IdOf("n1")) == absl::OkStatus());
  const auto exported = [&] { return !nodes.View("n0")->open_slots().HasNoMarks(); };
  REQUIRE(cluster.AdvanceUntil(exported, absl::Seconds(10)));
  cluster.Advance(absl::Milliseconds(150));  // The voters record the move.
  for (const Name name : {"n1", "n2"}) cluster.Crash(name);
  cluster.Advance(absl::Seconds(5));

  sim::Operator person(nodes);
  std::string printed;
  person.on_line = [&](const std::string& line) { printed += line + "\n"; };
  ctl::Session session = person.At("n0");
  CHECK(ctl::Recover(session) == absl::OkStatus());
  CHECK_THAT(printed, Catch::Contains(
                          "5461-10921 loses all its data.\nThe slots 7 were moving to that shard"));
  CHECK(nodes.TakesWrites());
}

}  // namespace
}  // namespace clusterkit::deployment_test
