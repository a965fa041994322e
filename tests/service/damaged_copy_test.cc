// One of three copies differs from the others, and the majority decides.

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "service/moody_nodes.h"

namespace clusterkit::deployment_test {
namespace {

struct DamagedNodes : MoodyNodes {
  static constexpr size_t kLogBytes = 64 << 10;

  explicit DamagedNodes(int copies = 3, bool on_disk = true)
      : MoodyNodes([=](Setup& setup) {
          setup.on_disk = on_disk;
          setup.nodes = copies;
          setup.service.max_log_bytes = kLogBytes;
          setup.service.placement.shards = 1;
        }) {
    REQUIRE(Ask(true, kRight).text == "ok");
    // The log loses its beginning, so an empty replica needs a snapshot.
    for (int i = 0; i < 16; ++i) Ask(true, std::string(kLogBytes / 4, 'x'));
    cluster.Advance(absl::Seconds(1));
  }

  StateMachine& MachineAt(const Name& name) {
    return *site(name).volume.Opened(ShardOf(kSlot, name).placed.id);
  }
  void Damage(const Name& name, const char* data = "-8") {
    REQUIRE(MachineAt(name).Restore({kSlot, data}, /*first=*/true).ok());
  }
  std::vector<Name> Replicas() {
    std::vector<Name> replicas = Running();
    std::erase(replicas, Leader());
    return replicas;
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

TEST_CASE("replicas that also differ from each other are no majority") {
  DamagedNodes nodes;
  const Name primary = nodes.Leader();
  nodes.Damage(nodes.Replicas()[0], "-8");
  nodes.Damage(nodes.Replicas()[1], "-9");
  nodes.Compare();
  CHECK(nodes.Said("differed from the primary's"));
  CHECK(nodes.Leader() == primary);
  CHECK(nodes.DataAt(primary) == "-7");
}

TEST_CASE("a copy that was made of a disputed one does not vouch for it") {
  DamagedNodes nodes(3, /*on_disk=*/false);
  const Name primary = nodes.Leader(), sound = nodes.Replicas()[0], empty = nodes.Replicas()[1];
  nodes.cluster.Crash(empty);
  nodes.Damage(primary);
  nodes.Compare();
  REQUIRE(nodes.Said("differed from the primary's"));
  REQUIRE(nodes.cluster.Restart(empty).ok());
  nodes.Compare();
  REQUIRE(nodes.DataAt(empty) == "-8");
  CHECK(nodes.DataAt(sound) == "-7");
}

TEST_CASE("an outvoted primary leads again if its copy is the last one") {
  DamagedNodes nodes(3, /*on_disk=*/false);
  const std::vector<Name> replicas = nodes.Replicas();
  nodes.Damage(nodes.Leader());
  nodes.Send(true, "fine");
  REQUIRE(nodes.cluster.AdvanceUntil([&] { return nodes.Said("so this node steps down"); },
                                     absl::Minutes(1)));
  for (const Name& name : replicas) nodes.cluster.Crash(name);
  for (const Name& name : replicas) REQUIRE(nodes.cluster.Restart(name).ok());
  nodes.cluster.Advance(absl::Seconds(30));
  CHECK(nodes.Ask(false, "").text == "-8");
}

}  // namespace
}  // namespace clusterkit::deployment_test
