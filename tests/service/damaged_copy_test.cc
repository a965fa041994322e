// One of three copies differs from the others, and the majority decides.

#include <algorithm>
#include <string>

#include "service/moody_nodes.h"

namespace clusterkit::deployment_test {
namespace {

struct DamagedNodes : MoodyNodes {
  explicit DamagedNodes(int copies = 3)
      : MoodyNodes([copies](Setup& setup) {
          setup.nodes = copies;
          setup.service.placement.shards = 1;
        }) {
    REQUIRE(Ask(true, kRight).text == "ok");
    cluster.Advance(absl::Seconds(1));
  }

  StateMachine& MachineAt(const Name& name) {
    return *site(name).volume.Opened(ShardOf(kSlot, name).placed.id);
  }
  void Damage(const Name& name) {
    REQUIRE(MachineAt(name).Restore({kSlot, "-8"}, /*first=*/true).ok());
  }
  std::string DataAt(const Name& name) { return MachineAt(name).Read(kSlot, "").value_or(""); }
  // The copies compare the slot of the last write first.
  void Compare() {
    for (int round = 0; round < 20; ++round) {
      Ask(true, "fine");
      cluster.Advance(absl::Seconds(1));
    }
  }

  static constexpr char kRight[] = "timers -7";  // These timers never change.
};

TEST_CASE("a damaged copy is replaced by the majority's data, also if it is the primary") {
  DamagedNodes nodes;
  const Name primary = nodes.Leader(), damaged = GENERATE("n0", "n1", "n2");
  nodes.Damage(damaged);
  // Only one replica compares at a time, and a pass through all slots takes minutes.
  const auto agree = [&] {
    nodes.Compare();
    return std::ranges::all_of(nodes.Running(),
                               [&](const Name& name) { return nodes.DataAt(name) == "-7"; });
  };
  REQUIRE(nodes.Within(absl::Minutes(10), agree));
  nodes.Compare();
  CHECK((nodes.Leader() == primary || damaged == primary));
  for (const Name& name : nodes.Running())
    CHECK(nodes.service(name).status().agreement.ok() == (name != damaged));
}

TEST_CASE("of two copies that differ, neither is replaced") {
  DamagedNodes nodes(2);
  const Name primary = nodes.Leader(), replica = primary == "n0" ? "n1" : "n0";
  nodes.Damage(primary);
  nodes.Compare();
  CHECK(nodes.Said("there are only two copies"));
  CHECK(nodes.DataAt(primary) == "-8");
  CHECK(nodes.DataAt(replica) == "-7");
}

}  // namespace
}  // namespace clusterkit::deployment_test
