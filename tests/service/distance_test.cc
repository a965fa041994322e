// Nodes that are far away, zones that should lead, and writes that must reach a second zone.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "clusterkit/service/report.h"
#include "service/grey_nodes.h"

namespace clusterkit::deployment_test {
namespace {

struct Regions : GreyNodes {
  Regions(int nodes, int zones, int shards = 6) : GreyNodes(InZones(nodes, zones, shards)) {}
  static Setup InZones(int nodes, int zones, int shards) {
    Setup setup = SetupOf(nodes, absl::Seconds(5), absl::Seconds(3));
    setup.zones = zones;
    setup.service.placement.shards = shards;
    return setup;
  }
  void MoveAway(const Name& name, int millis = 40) {
    for (const Name& other : cluster.names()) {
      if (other == name) continue;
      cluster.SetFaults(name, other, {.latency = absl::Milliseconds(millis)});
      cluster.SetFaults(other, name, {.latency = absl::Milliseconds(millis)});
    }
  }
  void RestartWith(int min_zones, const std::vector<std::string>& primary_zones) {
    for (const Name& name : Running()) {
      site(name).options.service.placement.min_zones = min_zones;
      site(name).options.service.placement.primary_zones = primary_zones;
      Restart(name);
      cluster.Advance(absl::Seconds(4));
    }
  }
  bool IsFar(const Name& name) {
    return service("n0").Report().far_nodes == std::vector{cluster.IdOf(name)};
  }
};

TEST_CASE("a far node keeps its copies, leads nothing, and is not called slow, also when idle") {
  Regions nodes(4, 0);
  const int64_t held = nodes.Holds("n2", /*in_sync=*/false);
  nodes.MoveAway("n2");
  REQUIRE(nodes.Within(absl::Seconds(5), [&] { return nodes.IsFar("n2"); }));
  nodes.asks = GENERATE(false, true);
  CHECK_FALSE(nodes.Within(absl::Seconds(20), [&] { return !nodes.IsFar("n2"); }));
  CHECK(nodes.Leads("n2") == 0);
  CHECK(nodes.Holds("n2", /*in_sync=*/true) == 0);
  CHECK(nodes.Holds("n2", /*in_sync=*/false) == held);
  CHECK(nodes.IsReady("n2"));
  nodes.MoveAway("n2", 0);
  nodes.asks = true;
  CHECK(nodes.Settle() == kFine);
  CHECK_FALSE(nodes.Said("is set aside"));
}

TEST_CASE("a near node can leave beside a far one, and the far one stands in for the next") {
  Regions nodes(4, 0);
  nodes.MoveAway("n2");
  REQUIRE(nodes.Within(absl::Seconds(5), [&] { return nodes.IsFar("n2"); }));
  CHECK(nodes.Depart("n1", Departure::kLeave, absl::Seconds(30)) == absl::OkStatus());
  nodes.cluster.Crash("n1");
  nodes.cluster.Advance(absl::Seconds(6));
  nodes.cluster.Crash("n3");
  CHECK(nodes.TakesWrites());
  CHECK(nodes.CheckHistories() == kFine);
}

TEST_CASE("writes go on waiting for the only copy in a second zone, however far it is") {
  Regions nodes(3, 2);
  nodes.MoveAway("n1");
  REQUIRE(nodes.Within(absl::Seconds(5), [&] { return nodes.Leads("n1") == 0; }));
  nodes.cluster.Advance(absl::Seconds(2));
  CHECK_FALSE(
      nodes.Within(absl::Seconds(5), [&] { return nodes.Holds("n1", /*in_sync=*/true) < 6; }));
}

TEST_CASE("with min_zones no write is acknowledged within one zone") {
  Regions nodes(3, 2);
  const int min_zones = GENERATE(1, 2);
  nodes.RestartWith(min_zones, {});
  nodes.cluster.Crash("n1");
  nodes.cluster.Advance(absl::Seconds(5));
  for (const placement::Shard& shard : nodes.Shards()) {
    std::optional<Outcome::Kind> end;
    nodes.service(nodes.MachineOf(shard.primary))
        .Write(shard.slots.Ranges().front().first, kCount, Safety::kSafe,
               [&](const Outcome& outcome) { end = outcome.kind; });
    REQUIRE(nodes.Within(absl::Seconds(30), [&] { return end.has_value(); }));
    CHECK((end == Outcome::Kind::kDone) == (min_zones == 1));
  }
  nodes.Restart("n1");
  CHECK(nodes.TakesWrites());
}

TEST_CASE("with min_zones writes are refused before the only disk of a second zone is full") {
  Regions nodes(3, 2);
  const int min_zones = GENERATE(1, 2);
  nodes.RestartWith(min_zones, {});
  nodes.asks = false;
  nodes.site("n1").faults.disk_full = true;
  nodes.cluster.Advance(absl::Seconds(3));
  for (const placement::Shard& shard : nodes.Shards()) {
    std::optional<std::string> answer;
    nodes.service(nodes.MachineOf(shard.primary))
        .Write(shard.slots.Ranges().front().first, kCount, Safety::kSafe,
               [&](const Outcome& outcome) { answer = outcome.text; });
    REQUIRE(nodes.Within(absl::Seconds(30), [&] { return answer.has_value(); }));
    CHECK(absl::StrContains(answer.value_or(""), "nearly full") == (min_zones == 2));
  }
}

TEST_CASE("with min_zones a shard that has lost its second zone gets a copy in another at once") {
  Regions nodes(3, 2);
  for (const Name& name : nodes.Running())
    nodes.site(name).options.service.placement.replace_after = absl::Hours(1);
  nodes.RestartWith(2, {});
  nodes.cluster.Crash("n1");
  nodes.cluster.Advance(absl::Seconds(5));
  nodes.Grow();
  CHECK(nodes.TakesWrites(absl::Seconds(15)));
}

TEST_CASE("half of the nodes can be far") {
  Regions nodes(4, 0, /*shards=*/16);  // So that a near node can compare each far one.
  nodes.MoveAway("n2");
  nodes.MoveAway("n3");
  CHECK(nodes.Within(absl::Seconds(20),
                     [&] { return nodes.OnProbation() == std::set<Name>{"n2", "n3"}; }));
}

TEST_CASE("a far node whose disk hangs is slow") {
  Regions nodes(3, 0);
  nodes.MoveAway("n2");
  REQUIRE(nodes.Within(absl::Seconds(5), [&] { return nodes.Leads("n2") == 0; }));
  nodes.site("n2").faults.sync_hangs = true;
  CHECK(nodes.Within(absl::Seconds(3),
                     [&] { return !nodes.service("n0").Report().slow_nodes.empty(); }));
}

TEST_CASE("the named zone leads, however far it is, and others lead only while it is down") {
  Regions nodes(3, 3);
  if (GENERATE(false, true)) nodes.MoveAway("n1");
  nodes.RestartWith(1, {" Zone-1"});
  const auto leads_all = [&] { return nodes.Leads("n1") == 6; };
  CHECK(nodes.Within(absl::Seconds(20), leads_all));
  nodes.cluster.Crash("n1");
  CHECK(nodes.TakesWrites());
  nodes.Restart("n1");
  CHECK(nodes.Within(absl::Seconds(20), leads_all));
  CHECK_FALSE(nodes.Within(absl::Seconds(10), [&] { return !leads_all(); }));
  nodes.service("n1").YieldPrimaries(true);
  CHECK(nodes.Within(absl::Seconds(5), [&] { return nodes.Leads("n1") == 0; }));
}

TEST_CASE("a node without a zone refuses the rules about zones") {
  Regions nodes(3, 0);
  nodes.site("n1").options.service.placement.min_zones = 2;
  nodes.Restart("n1");
  CHECK(nodes.Within(absl::Seconds(1), [&] { return nodes.Said("pass --zone"); }));
  CHECK_FALSE(nodes.Serves("n1"));
}

TEST_CASE("idle shards send their heartbeats together, and a few times a second") {
  Regions nodes(3, 0);
  nodes.asks = false;
  nodes.cluster.Advance(absl::Seconds(1));
  const uint64_t before = nodes.cluster.frames_sent();
  nodes.cluster.Advance(absl::Seconds(10));
  // A heartbeat and its answer at each tick would alone be 2,400 frames.
  CHECK(nodes.cluster.frames_sent() - before < 2000);
}

}  // namespace
}  // namespace clusterkit::deployment_test
