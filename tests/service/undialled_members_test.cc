// A member behind one broken link counts, and the controller keeps its office.

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "service/deployed.h"

namespace clusterkit::deployment_test {
namespace {

// Five voters, and a shard whose two copies are at other nodes than the controller.
struct UndialledNodes : Deployed {
  UndialledNodes() : Deployed(SetupOf()) {
    REQUIRE(Settle() == kFine);
    asks = false;
    controller = Controller();
    for (const placement::Shard& shard : service("n0").shards()) {
      const Name first = MachineOf(shard.copies[0].node), second = MachineOf(shard.copies[1].node);
      if (first == controller || second == controller) continue;
      primary = MachineOf(shard.primary);
      replica = primary == first ? second : first;
      slot = shard.slots.Ranges().front().first;
    }
    REQUIRE(!primary.empty());
    for (const Name& name : Running()) {
      if (name != controller && name != primary && name != replica) bystander = name;
    }
  }
  static Setup SetupOf() {
    Setup setup{.nodes = 5, .zones = 0};
    setup.service.placement = {.shards = 10};
    setup.node.quick_detection = true;
    setup.prepare = [](sim::Site& site) { site.options.copies = 2; };
    return setup;
  }
  Name Controller() {
    return MachineOf(View(Running().front())->record()->controller.value_or(NodeId()));
  }

  Name controller, primary, replica, bystander;
  SlotId slot;
};

TEST_CASE(
    "the copies of returned nodes count, although a minority of the voters cannot dial them") {
  UndialledNodes nodes;
  const std::vector<Name> holders = {nodes.primary, nodes.replica};
  for (const Name& name : holders) nodes.cluster.Crash(name);
  nodes.cluster.Advance(absl::Milliseconds(500));
  const bool two = GENERATE(false, true);
  for (const Name& name : holders) {
    nodes.cluster.SetFaults(nodes.controller, name, {.blocked = true});
    if (two) nodes.cluster.SetFaults(nodes.bystander, name, {.blocked = true});
    nodes.Restart(name);
  }
  const auto written = std::make_shared<bool>(false);
  CHECK(nodes.Within(absl::Seconds(10), [&] {
    for (const Name& name : holders) {
      nodes.service(name).Write(nodes.slot, kCount, Safety::kSafe, [written](const Outcome& told) {
        *written = *written || told.kind == Outcome::Kind::kDone;
      });
    }
    return *written;
  }));
  CHECK(nodes.Controller() == nodes.controller);
}

TEST_CASE("a replica that only the controller suspects, and cannot dial, succeeds its primary") {
  UndialledNodes nodes;
  nodes.cluster.SetFaults(nodes.controller, nodes.replica, {.cut = true});
  nodes.cluster.SetFaults(nodes.replica, nodes.controller, {.cut = true});
  nodes.cluster.Advance(absl::Seconds(3));
  nodes.cluster.SetFaults(nodes.controller, nodes.replica, {.blocked = true});
  nodes.cluster.SetFaults(nodes.replica, nodes.controller, {});
  nodes.cluster.ResetLinks(nodes.controller, nodes.replica);
  nodes.cluster.Advance(absl::Seconds(4));
  const NodeId heir = nodes.cluster.IdOf(nodes.replica);
  REQUIRE(nodes.View(nodes.controller)->Find(heir)->health == Health::kPfail);
  nodes.cluster.Crash(nodes.primary);
  CHECK(nodes.Within(absl::Seconds(3), [&] {
    return std::ranges::any_of(nodes.service(nodes.bystander).shards(), [&](const auto& shard) {
      return shard.slots.Contains(nodes.slot) && shard.primary == heir;
    });
  }));
}

// The controller, and another voter that the controller is to miss.
struct MissedVoter : Deployed {
  explicit MissedVoter(const Setup& setup) : Deployed(setup) {
    REQUIRE(Settle() == kFine);
    const NodeId first = View("n0")->record()->controller.value_or(NodeId());
    const std::vector<NodeId> voters = View("n0")->voters();
    missed = voters[voters[0] == first ? 1 : 0];
    controller = MachineOf(first);
    voter = MachineOf(missed);
  }
  void CutLink() {
    cluster.SetFaults(controller, voter, {.cut = true});
    cluster.SetFaults(voter, controller, {.cut = true});
  }

  NodeId missed;
  Name controller, voter;
};

TEST_CASE("a voter that only the controller misses keeps its seat, until the others miss it too") {
  // One of three voters would get a successor first, and one of five would go at once.
  Deployed::Setup setup{.nodes = GENERATE(4, 6), .zones = 0};
  setup.service.placement = {.shards = 8};
  setup.node.retire_after = absl::Seconds(4);
  MissedVoter nodes(setup);
  // After a crash the voter stays FAIL at the controller, and otherwise it becomes PFAIL.
  const bool crashes = GENERATE(false, true);
  if (crashes) nodes.cluster.Crash(nodes.voter);
  nodes.cluster.Advance(absl::Milliseconds(200));
  nodes.CutLink();
  if (crashes) nodes.Restart(nodes.voter);
  const auto is_unseated = [&] { return !nodes.View(nodes.controller)->IsVoter(nodes.missed); };
  CHECK_FALSE(nodes.Within(absl::Seconds(8), is_unseated));
  CHECK(nodes.View(nodes.controller)->Find(nodes.missed)->health ==
        (crashes ? Health::kFail : Health::kPfail));
  nodes.cluster.Crash(nodes.voter);
  CHECK(nodes.Within(absl::Seconds(5), is_unseated));
}

TEST_CASE("a handover to a silent replica that lacks a fast write ends soon") {
  Deployed::Setup setup{.zones = 0};
  setup.node.node_timeout = absl::Seconds(15);
  setup.node.quick_detection = true;
  Deployed nodes(setup);
  nodes.cluster.Advance(absl::Seconds(15));
  REQUIRE(nodes.Settle() == kFine);
  nodes.asks = false;
  const Name controller =
      nodes.MachineOf(nodes.View("n0")->record()->controller.value_or(NodeId()));
  std::vector<Name> others = nodes.Running();
  std::erase(others, controller);
  const Name &primary = others[0], &heir = others[1];
  const auto write_all = [&](Safety safety) {
    const auto open = std::make_shared<int>(0);
    for (const placement::Shard& shard : nodes.service(primary).shards()) {
      if (shard.primary != nodes.cluster.IdOf(primary)) continue;
      ++*open;
      nodes.service(primary).Write(
          shard.slots.Ranges().front().first, kCount, safety,
          [open](const Outcome& told) { *open -= told.kind == Outcome::Kind::kDone ? 1 : 0; });
    }
    REQUIRE(nodes.service(primary).status().leads);
    return nodes.Within(absl::Milliseconds(1500), [&] { return *open == 0; });
  };
  nodes.service(controller).YieldPrimaries(true);
  nodes.cluster.Advance(absl::Seconds(2));
  nodes.cluster.SetFaults(primary, heir, {.cut = true});
  nodes.cluster.SetFaults(heir, primary, {.cut = true});
  REQUIRE(write_all(Safety::kFast));
  nodes.service(primary).YieldPrimaries(true);
  nodes.cluster.Advance(absl::Milliseconds(300));
  CHECK(write_all(Safety::kSafe));
}

}  // namespace
}  // namespace clusterkit::deployment_test
