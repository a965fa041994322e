// Silent leaders under the default options. All times are virtual.
// CLUSTERKIT_SEEDS=A-B chooses other seeds for the campaign than the usual ones.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "clusterkit/sim/campaign.h"
#include "service/deployed.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "support/seeds.h"

namespace clusterkit::deployment_test {
namespace {

struct Quick : Deployed {
  explicit Quick(int nodes, ReadMode reads = ReadMode::kAuto, const Options& options = {})
      : Deployed({.nodes = nodes,
                  .service = {.placement = {.shards = 2 * nodes}, .reads = reads},
                  .node = options}) {
    cluster.AddEventSink([this](const sim::Cluster::TracedEvent& traced) {
      const auto* change = std::get_if<HealthChanged>(&traced.event);
      if (change != nullptr && change->to != Health::kOnline) ++accusations;
    });
    REQUIRE(TakesWrites(absl::Seconds(60)));
    cluster.Advance(absl::Seconds(2));
  }

  // The first node that is the controller, or is no voter, or else the last node.
  Name Find(bool controller) {
    for (const Name& name : cluster.names()) {
      const auto view = cluster.node(name).view();
      const NodeId& id = view->self().id;
      if (controller ? view->record()->controller == id : !view->IsVoter(id)) return name;
    }
    return cluster.names().back();
  }
  SlotId SlotOf(const Name& leader) {
    for (const placement::Shard& shard : service(leader).shards()) {
      if (shard.primary == cluster.IdOf(leader)) return shard.slots.Ranges().front().first;
    }
    FAIL(leader << " leads no shard");
    return {};
  }
  // How long it takes until a node other than `silent` acknowledges a write.
  absl::Duration TimeToWrite(SlotId slot, const Name& silent, Safety safety = Safety::kSafe) {
    const Instant began = cluster.now();
    const auto done = std::make_shared<bool>(false);
    while (!*done && cluster.now() - began < absl::Seconds(30)) {
      for (const Name& name : Running()) {
        if (name == silent) continue;
        service(name).Write(slot, kCount, safety, [done](const Outcome& outcome) {
          *done = *done || outcome.kind == Outcome::Kind::kDone;
        });
      }
      cluster.Advance(absl::Milliseconds(20));
    }
    return cluster.now() - began;
  }
  Outcome::Kind Read(const Name& at, SlotId slot, Safety safety) {
    std::optional<Outcome::Kind> kind;
    service(at).Read(slot, "", safety, [&](const Outcome& outcome) { kind = outcome.kind; });
    REQUIRE(Within(absl::Seconds(10), [&] { return kind.has_value(); }));
    return kind.value_or(Outcome::Kind::kUnknown);
  }
  void PauseFor(const Name& name, absl::Duration time) {
    cluster.Pause(name);
    cluster.Advance(time);
    cluster.Resume(name);
  }

  int accusations = 0;
};

TEST_CASE("a silent leader is replaced within a second, and answers no read afterwards") {
  const auto [nodes, controller] = GENERATE(table<int, bool>({{3, true}, {3, false}, {7, false}}));
  const bool paused = GENERATE(true, false);
  INFO(nodes << " nodes, controller " << controller << ", paused " << paused);
  Quick fleet(nodes);
  const Name leader = fleet.Find(controller);
  const SlotId slot = fleet.SlotOf(leader);
  paused ? fleet.cluster.Pause(leader) : fleet.cluster.Partition({{leader}});
  CHECK(fleet.TimeToWrite(slot, leader) < absl::Seconds(1));
  CHECK(fleet.TimeToWrite(slot, leader, Safety::kFast) < absl::Milliseconds(100));
  if (!paused) CHECK(fleet.Read(leader, slot, Safety::kFast) == Outcome::Kind::kRefused);
  if (paused) fleet.cluster.Resume(leader);
  CHECK(fleet.Read(leader, slot, Safety::kSafe) != Outcome::Kind::kDone);
  fleet.cluster.Heal();
  CHECK(fleet.TakesWrites(absl::Seconds(10)));
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("the successor of a leader that reads by lease waits for that lease") {
  const bool by_choice = GENERATE(true, false);
  Quick fleet(3, by_choice ? ReadMode::kByLease : ReadMode::kAuto);
  fleet.read_safety = Safety::kFast;
  fleet.cluster.Advance(absl::Seconds(1));
  CHECK(fleet.Said("fast reads rest on a lease") == !by_choice);
  const SlotId slot = fleet.SlotOf("n1");
  fleet.cluster.Partition({{"n1"}});
  fleet.read_safety = Safety::kSafe;
  bool at_once = false;
  fleet.service("n1").Read(slot, "", Safety::kFast, [&](const Outcome& outcome) {
    at_once = outcome.kind == Outcome::Kind::kDone;
  });
  CHECK(at_once);
  CHECK(fleet.TimeToWrite(slot, "n1") > absl::Seconds(5));
  CHECK(fleet.Read("n1", slot, Safety::kFast) == Outcome::Kind::kRefused);
}

TEST_CASE("a leader reads by lease only while a replica that it cannot spare is silent") {
  Quick fleet(3);
  const SlotId slot = fleet.SlotOf("n1");
  const auto confirms = [&] { return fleet.cluster.node("n1").options().confirms_reads; };
  fleet.asks = false;
  fleet.cluster.Advance(absl::Seconds(1));
  fleet.cluster.Pause("n0");
  fleet.cluster.Pause("n2");
  fleet.service("n1").Read(slot, "", Safety::kSafe, [](const Outcome& /*outcome*/) {});
  REQUIRE(fleet.Within(absl::Seconds(10), [&] { return !confirms(); }));
  CHECK_FALSE(fleet.Within(absl::Seconds(3), confirms));
  fleet.cluster.Resume("n0");
  fleet.cluster.Resume("n2");
  CHECK(fleet.Within(absl::Seconds(3), confirms));
}

TEST_CASE("a leader hands over while reads overlap") {
  Quick fleet(3);
  fleet.cluster.SetDefaultFaults({.latency = absl::Milliseconds(5)});
  const SlotId slot = fleet.SlotOf("n1");
  fleet.service("n1").YieldPrimaries(true);
  for (int i = 0; i < 1000; ++i) {
    fleet.service("n1").Read(slot, "", Safety::kSafe, [](const Outcome& /*outcome*/) {});
    fleet.cluster.Advance(absl::Milliseconds(1));
  }
  CHECK_FALSE(fleet.service("n1").status().leads);
}

TEST_CASE("with a timeout of its own a program gets no quick detection") {
  Options options;
  options.node_timeout = absl::Seconds(4);
  Quick fleet(3, ReadMode::kAuto, options);
  fleet.PauseFor("n1", absl::Milliseconds(1500));
  fleet.cluster.Advance(absl::Seconds(1));
  CHECK(fleet.accusations == 0);
}

TEST_CASE("nobody is accused for a brief pause, a cut link, or a standstill of all") {
  Quick fleet(3);
  SECTION("pauses of 450 ms") {
    for (int i = 0; i < 6; ++i) {
      fleet.PauseFor(fleet.cluster.names()[i % 3], absl::Milliseconds(450));
      fleet.cluster.Advance(absl::Milliseconds(730));
    }
  }
  SECTION("one link") {
    fleet.cluster.SetFaults("n0", "n1", {.stalled = true});
    fleet.cluster.SetFaults("n1", "n0", {.stalled = true});
    fleet.cluster.Advance(absl::Seconds(3));
  }
  SECTION("the network") {
    fleet.cluster.SetDefaultFaults({.stalled = true});
    fleet.cluster.Advance(absl::Seconds(2));
    fleet.cluster.SetDefaultFaults({.jitter = absl::Milliseconds(100)});
  }
  SECTION("all processes, which go on one after the other") {
    for (const Name& name : fleet.cluster.names()) fleet.cluster.Pause(name);
    fleet.cluster.Advance(absl::Seconds(2));
    for (const Name& name : fleet.cluster.names()) {
      fleet.cluster.Resume(name);
      fleet.cluster.Advance(absl::Milliseconds(100));
    }
  }
  fleet.cluster.Advance(absl::Seconds(2));
  CHECK(fleet.accusations == 0);
}

TEST_CASE("a node that pauses again and again is given more time, until it has calmed down") {
  Quick fleet(3);
  const auto is_accused = [&] {
    const int before = fleet.accusations;
    fleet.PauseFor("n1", absl::Milliseconds(900));
    fleet.cluster.Advance(absl::Seconds(3));
    return fleet.accusations > before;
  };
  CHECK(is_accused());
  CHECK(is_accused());
  CHECK_FALSE(is_accused());
  fleet.cluster.Advance(absl::Seconds(82));
  CHECK(is_accused());
}

TEST_CASE("reads go on soon after any copy falls silent, also if none can be spared") {
  Deployed::Setup setup{.nodes = GENERATE(2, 3), .asks = false};
  setup.node.node_timeout = absl::Seconds(15);
  setup.node.quick_detection = true;
  Deployed nodes(setup);
  REQUIRE(nodes.Within(absl::Seconds(60), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
  // Two nodes have one voter, without which no primary has a lease.
  const std::vector<placement::Shard> shards = nodes.service("n0").shards();
  const placement::Shard shard = *std::ranges::find_if(
      shards, [&](const placement::Shard& one) { return nodes.View("n0")->IsVoter(one.primary); });
  const Name primary = nodes.MachineOf(shard.primary);
  nodes.cluster.Pause(primary == "n0" ? "n1" : "n0");
  std::optional<Outcome::Kind> kind;
  nodes.service(primary).Read(shard.slots.Ranges().at(0).first, kCount, Safety::kSafe,
                              [&](const Outcome& outcome) { kind = outcome.kind; });
  CHECK(nodes.Within(absl::Milliseconds(1200), [&] { return kind == Outcome::Kind::kDone; }));
}

}  // namespace
}  // namespace clusterkit::deployment_test
