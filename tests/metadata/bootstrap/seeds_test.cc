// Nodes with seeds make one cluster, and find it again, with no operator.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/service/report.h"
#include "metadata/bootstrap/seeded_nodes.h"
#include "node/runtime/seeds.h"
#include "support/catch.h"
#include "support/seeds.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;

TEST_CASE("A founding waits for distinct nodes, and says so") {
  SeededNodes nodes;
  nodes.Seed("a", {"c", "a", "b", "a"});
  nodes.Seed("b", {"all"}, 3);
  nodes.cluster.Advance(Seconds(5));
  CHECK(FirstOwner(nodes).empty());
  CHECK(absl::StrContains(nodes.site("b").notices, "2 of the 3 distinct nodes"));
  CHECK(absl::StrContains(nodes.site("a").notices, "no address for c"));
  nodes.Seed("c", {"b"});
  REQUIRE(nodes.BecomesWhole());
  CHECK(nodes.service("a").Report().policy.min_copies == 2);
  CHECK_FALSE(nodes.Write().empty());
  const Options& options = nodes.cluster.node("a").options();
  NodeDetails details = options.details;
  details.metadata.erase(Service::kCopiesPort);
  CHECK((!options.retire_after && options.allow_replica_migration && details.Empty()));
}

TEST_CASE("A name that at first leads only to the asker is looked up again") {
  SeededNodes nodes;
  for (const Name& name : kThree) {
    nodes.Seed(name, {"all"}, 3);
    nodes.site(name).listed = false;
  }
  nodes.cluster.Advance(Seconds(4));
  CHECK(FirstOwner(nodes).empty());
  for (const Name& name : kThree) nodes.site(name).listed = true;
  CHECK(nodes.BecomesWhole());
}

TEST_CASE("A later node waits for its seed, and founds nothing") {
  SeededNodes nodes;
  nodes.Seed("b", {"a"});
  nodes.cluster.Advance(Seconds(5));
  CHECK(FirstOwner(nodes).empty());
  CHECK(absl::StrContains(nodes.site("b").notices, "no address for a"));
}

TEST_CASE("One node takes safe writes, and the copies needed rise with a second and stay") {
  SeededNodes nodes;
  nodes.Seed("a", {"a"});
  REQUIRE(nodes.Write().starts_with("<1>"));
  nodes.Seed("b", {"a"});
  REQUIRE(nodes.Within(Seconds(20), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
  nodes.cluster.Crash("b");
  CHECK(nodes.Write(SlotId{0}, 15).empty());
  nodes.Seed("c", {"a"});
  CHECK(nodes.Write().starts_with("<1>"));
}

TEST_CASE("Copies of a shard are in different zones, also those of nodes that come together") {
  SeededNodes nodes;
  const auto check_zones = [&] {
    REQUIRE(nodes.Within(Seconds(60), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
    for (const placement::Shard& shard : nodes.service("x0").shards()) {
      std::set<char> zones;
      for (const placement::Copy& copy : shard.copies) zones.insert(nodes.MachineOf(copy.node)[0]);
      CHECK(zones.size() == 3);
    }
  };
  for (const char* name : {"x0", "y0", "z0", "z1", "x1", "y1"}) {
    nodes.Seed(name, {"all"}, 6, std::string(name, 1));
  }
  check_zones();
  for (const char* name : {"v0", "v1", "w0", "w1"})
    nodes.Seed(name, {"y1"}, 0, std::string(name, 1));
  check_zones();
}

TEST_CASE("A sole seed that has lost its disk begins nothing, and rejoins with more seeds") {
  SeededNodes nodes;
  nodes.Seed("a", {"a"});
  REQUIRE(nodes.BecomesWhole());
  const bool retired = GENERATE(false, true);
  // The others dial a only while it is a member.
  nodes.Seed("b", {"a"});
  for (const char* name : {"c", "d"}) nodes.Seed(name, {"b"});
  REQUIRE(nodes.BecomesWhole());
  nodes.cluster.Advance(Seconds(4));
  const std::string written = nodes.Write();
  if (!retired) nodes.cluster.Crash("b");
  nodes.cluster.Advance(Seconds(4));
  nodes.Wipe("a");
  if (retired) {
    REQUIRE(nodes.cluster.AdvanceUntil([&] { return nodes.View("b")->nodes().size() == 3; },
                                       Seconds(40)));
    nodes.Restart("b");
    nodes.cluster.Advance(Seconds(3));
  }
  nodes.Restart("a");
  nodes.cluster.Advance(Seconds(30));
  REQUIRE(nodes.View("a")->record() == nullptr);
  CHECK(absl::StrContains(nodes.site("a").notices, "add its nodes to the seeds"));
  nodes.site("a").options.seeds.push_back({"c", 1});
  nodes.Restart("a");
  REQUIRE(nodes.BecomesWhole());
  CHECK(nodes.Write().starts_with(written));
  CHECK(nodes.clusters.size() == 1);
}

TEST_CASE("All nodes return at new addresses") {
  SeededNodes nodes;
  for (const Name& name : kThree) nodes.Seed(name, {"all"}, 3);
  const std::string written = nodes.Write();
  REQUIRE_FALSE(written.empty());
  for (const Name& name : kThree) {
    nodes.cluster.Crash(name);
    nodes.cluster.Readdress(name);
  }
  for (const Name& name : kThree) nodes.Restart(name);
  CHECK(nodes.Write().starts_with(written));
  CHECK(nodes.clusters.size() == 1);
}

TEST_CASE("The proposer is lost before the record, or the primary after it, and is replaced") {
  SeededNodes nodes;
  AddThree(nodes);
  const bool after = GENERATE(false, true);
  AdvanceFinelyUntil(
      nodes, [&] { return after ? !FirstOwner(nodes).empty() : !FirstSealed(nodes).empty(); });
  nodes.cluster.Advance(after ? Milliseconds(2) : absl::Microseconds(150));
  const Name owner = after ? FirstOwner(nodes) : FirstSealed(nodes);
  nodes.Wipe(owner);
  nodes.cluster.Readdress(owner);
  nodes.Restart(owner);
  REQUIRE(nodes.BecomesWhole(Seconds(10)));
  CHECK_FALSE(nodes.Write().empty());
  CHECK(std::ranges::none_of(nodes.service("a").Report().shards, &ServiceReport::Shard::tainted));
  CHECK(nodes.clusters.size() == 1);
}

TEST_CASE("A new node does not replace the lost copies of a shard that has had safe writes") {
  SeededNodes nodes;
  for (const char* name : {"a", "b", "c", "d", "e", "f"}) nodes.Seed(name, {"all"}, 6);
  REQUIRE(nodes.BecomesWhole());
  const std::string written = nodes.Write();
  REQUIRE(nodes.Within(Seconds(60), [&] { return sim::WhyNotAtRest(nodes).empty(); }));
  nodes.service("a").PauseCluster(true);  // So that no copy is replaced meanwhile.
  nodes.cluster.Advance(Seconds(1));
  std::vector<Name> lost;
  for (const placement::Shard& shard : nodes.service("a").shards()) {
    for (const placement::Copy& copy : shard.copies) {
      if (shard.slots.Contains(SlotId{0})) lost.push_back(nodes.MachineOf(copy.node));
    }
  }
  // One after the other, so that the voters are replaced.
  for (const Name& name : lost) {
    nodes.cluster.Crash(name);
    nodes.cluster.Advance(Seconds(3));
  }
  nodes.Seed("k", {"all"}, 6);
  nodes.cluster.Advance(Seconds(2));
  nodes.service("k").PauseCluster(false);
  CHECK(nodes.Write().empty());
  for (const Name& name : lost) nodes.Restart(name);
  CHECK(nodes.Write().starts_with(written));
}

TEST_CASE("Founders do not go on without one that is cut off, even if others make up for it") {
  SeededNodes nodes;
  for (const Name& name : kThree) nodes.Seed(name, {"all"}, 3);
  nodes.cluster.Advance(Milliseconds(900));
  REQUIRE(FirstSealed(nodes).empty());
  nodes.cluster.Partition({{"a", "b"}});
  for (const char* name : {"d", "e"}) nodes.Seed(name, {"all"}, 3);
  nodes.cluster.Advance(Seconds(25));
  CHECK(nodes.clusters.empty());
  nodes.cluster.Heal();
  CHECK(nodes.BecomesWhole());
  CHECK(nodes.clusters.size() == 1);
}

TEST_CASE("A founder that has agreed to a bootstrap goes to no other one") {
  SeededNodes nodes;
  for (const Name& name : kThree) nodes.Seed(name, {"all"}, 3);
  // The smallest id controls the founding.
  const auto sealed = std::ranges::max_element(
      kThree, {}, [&](const Name& name) { return nodes.cluster.IdOf(name); });
  AdvanceFinelyUntil(nodes, [&] {
    const auto disk = nodes.cluster.DiskOf(*sealed);
    return disk && !disk->record.empty();
  });
  for (const Name& name : kThree) {
    if (name != *sealed) nodes.cluster.SetFaults(name, *sealed, {.cut = true});
  }
  nodes.cluster.Advance(Milliseconds(100));
  REQUIRE(nodes.clusters.size() == 1);
  nodes.Restart(*sealed);
  for (const char* name : {"d", "e"}) nodes.Seed(name, {"all"}, 3);
  nodes.cluster.Partition({{*sealed, "d", "e"}});
  nodes.cluster.Advance(Seconds(8));
  CHECK(absl::StrContains(nodes.site(*sealed).notices, "has agreed to a bootstrap"));
  nodes.cluster.Heal();
  CHECK(nodes.BecomesWhole());
  nodes.cluster.Advance(Seconds(3));
  CHECK(nodes.View(*sealed)->nodes().size() == 5);
  CHECK(nodes.clusters.size() == 1);
}

TEST_CASE("A founding needs all addresses of a name, whatever the nodes expect") {
  SeededNodes nodes;
  const std::vector<Name> five = {"a", "b", "c", "d", "e"};
  for (const Name& name : five) nodes.Seed(name, {"all"});
  nodes.cluster.Partition({{"a", "b"}});
  nodes.cluster.Advance(Seconds(8));
  CHECK(nodes.clusters.empty());
  CHECK(nodes.Said("no new node answers at"));
  nodes.cluster.Heal();
  CHECK(nodes.BecomesWhole());
  CHECK(nodes.clusters.size() == 1);
}

TEST_CASE("Founders with slow disks agree at the first attempt") {
  SeededNodes nodes(GENERATE(1, 2));
  for (const char* name : {"a", "b", "c", "d", "e", "f", "g"}) {
    nodes.Seed(name, {"all"}, 7);
    nodes.cluster.SetDiskFaults(name, {nodes.rng.Between({}, Milliseconds(40))});
    nodes.cluster.SetDefaultFaults({.latency = Milliseconds(1), .jitter = Milliseconds(20)});
    nodes.cluster.Advance(Milliseconds(20));
  }
  REQUIRE(nodes.cluster.AdvanceUntil([&] { return !nodes.clusters.empty(); }, Seconds(10)));
  CHECK(nodes.cluster.now().since_origin < Milliseconds(1800));
}

TEST_CASE("More founders than a name may have addresses find each other") {
  sim::Cluster cluster(/*seed=*/1, Options::ForGroup());
  cluster.SetThorough(false);
  constexpr int kFounders = SeedOptions::kMaxAddresses + 3;
  Ownership ownership{
      .seeds = {{"all", 1}}, .expect = kFounders, .bootstrap = BootstrapMode::kAutomatic};
  std::vector<Endpoint> buses;
  ownership.look_up = [&](const Endpoint& /*seed*/, const auto& found) { found(buses); };
  for (int i = 0; i < kFounders; ++i) {
    const Name name = absl::StrCat("n", i);
    REQUIRE(cluster.AddNode(name).ok());
    buses.push_back(cluster.BusOf(name));
    REQUIRE(cluster.node(name).JoinGroup(ownership).ok());
  }
  const auto founded = [&] { return cluster.node("n0").view()->record() != nullptr; };
  CHECK(cluster.AdvanceUntil(founded, Seconds(5)));
}

TEST_CASE("No founder owns a slot before the first metadata") {
  SeededNodes nodes;
  AddThree(nodes);
  const auto owns = [&](const Name& name) { return nodes.View(name)->self().slot_count > 0; };
  AdvanceFinelyUntil(nodes, [&] { return std::ranges::any_of(kThree, owns); });
  const auto owner = std::ranges::find_if(kThree, owns);
  REQUIRE((owner != kThree.end() && nodes.View(*owner)->record() != nullptr));
  CHECK(nodes.View(*owner)->record()->version == 2);
}

TEST_CASE("Two clusters of a service stay apart, and each knows which is the elder") {
  SeededNodes nodes;
  AddThree(nodes);
  const std::string written = nodes.Write();
  const std::vector<Name> later = {"d", "e", "f", "g"};
  for (const Name& name : later) nodes.Seed(name, {"all"});
  for (const Name& name : kThree) nodes.site(name).options.seeds = {{"all", 1}};
  for (const Name& name : kThree) nodes.Restart(name);
  nodes.cluster.Partition({later});
  nodes.cluster.Advance(Seconds(2));
  BootstrapOrder order;
  for (const Name& name : kThree) order.without.push_back(nodes.cluster.BusOf(name));
  REQUIRE(nodes.cluster.node("d").Bootstrap(order) == absl::OkStatus());
  nodes.cluster.Advance(Seconds(3));
  REQUIRE(nodes.clusters.size() == 2);
  nodes.cluster.Heal();
  nodes.cluster.Advance(Seconds(5));
  for (const Name& name : nodes.cluster.names()) {
    const bool younger = std::ranges::count(later, name) > 0;
    const std::optional<OtherCluster> other = nodes.View(name)->record()->other_cluster;
    CHECK((other && other->elder == younger));
    CHECK(nodes.View(name)->node_count() == (younger ? 4 : 3));
    CHECK(absl::StrContains(nodes.site(name).notices, "also lead to a second cluster"));
  }
  for (const Name& name : later) nodes.cluster.Crash(name);
  nodes.cluster.Advance(Seconds(4));
  CHECK_FALSE(nodes.View("a")->record()->other_cluster);
  CHECK(nodes.Write().starts_with(written));
}

TEST_CASE("Nodes that were never admitted forget a cluster that is gone, and found one") {
  SeededNodes nodes;
  for (const Name& name : kThree) nodes.Seed(name, {"all"}, 3);
  REQUIRE(nodes.BecomesWhole());
  for (const char* name : {"a", "b"}) nodes.cluster.Crash(name);
  for (const char* name : {"d", "e", "f"}) nodes.Seed(name, {"all"}, 3);
  nodes.cluster.Advance(Seconds(10));
  REQUIRE(nodes.View("d")->record() != nullptr);
  CHECK(nodes.clusters.size() == 1);
  nodes.cluster.Crash("c");
  for (const Name& name : kThree) nodes.site(name).listed = false;
  CHECK(nodes.BecomesWhole());
  CHECK_FALSE(nodes.Write().empty());
}

TEST_CASE("Founders say so if they differ in their copies") {
  SeededNodes nodes;
  AddThree(nodes);
  nodes.site("b").options.copies = 2;
  nodes.Restart("b");
  nodes.cluster.Advance(Seconds(4));
  CHECK(absl::StrContains(nodes.site("a").notices, "start all nodes with the same --copies"));
}

TEST_CASE("Join refuses what cannot work, and uses a bounded number of addresses") {
  sim::Cluster cluster(/*seed=*/1, Options::Loopback());
  const auto with_safe_writes = [](Options& options) {
    options.safe_writes = true;
    options.voting = Voting::kAlways;
  };
  REQUIRE(cluster.AddNode("a", {.adjust = with_safe_writes, .disk = {}}).ok());
  Node& node = cluster.node("a");
  InMemory<TextMachine> machines;
  const std::unique_ptr<Transport> copies = cluster.NewTransport("a");
  Service service({}, machines, {copies.get(), cluster.ClockOf("a"), [](const auto&) {}, 1});
  REQUIRE(service.Start(&node, node.options().client).ok());
  Service::Seeds seeds{{{"many", 1}}};
  const size_t addresses = Service::Seeds::kMaxAddresses + GENERATE(0, 1);
  seeds.look_up = [&](const Endpoint&, const Service::Seeds::Found& found) {
    std::vector<Endpoint> buses(addresses);
    for (size_t i = 0; i < addresses; ++i) buses[i] = {absl::StrCat("10.9.0.", i + 1), 1};
    found(buses);
  };
  CHECK(absl::IsInvalidArgument(service.Join({})));
  CHECK(absl::IsInvalidArgument(service.Join({seeds.buses, /*expect=*/-1})));
  CHECK(absl::IsInvalidArgument(service.Join({seeds.buses, 1, /*copies=*/0})));
  const Options usual = node.options();
  Options voteless = usual;
  voteless.voting = Voting::kWithSlots;
  REQUIRE(node.Reconfigure(voteless).ok());
  CHECK_FALSE(service.Join(seeds).ok());
  CHECK_FALSE(node.options().min_copies_rises);
  REQUIRE(node.Reconfigure(usual).ok());
  REQUIRE(service.Join(seeds).ok());
  CHECK(absl::IsFailedPrecondition(service.Join(seeds)));
  std::set<Endpoint> dialled;
  cluster.AddEventSink([&](const sim::Cluster::TracedEvent& traced) {
    if (const auto* failed = std::get_if<MeetFailed>(&traced.event)) dialled.insert(failed->bus);
  });
  for (int tick = 0; tick < 40; ++tick) {
    service.Tick();
    cluster.Advance(Service::kTick);
  }
  CHECK(dialled.size() == Service::Seeds::kMaxAddresses);
}

// Starts nodes within a second, and strikes them around the moment of the founding. The faults stay
// within what the manual promises: `expect` is more than half of the nodes, where each lost disk
// makes one more, and a majority of the founders keeps its disks.
class RandomFounding {
 public:
  explicit RandomFounding(uint64_t seed) : nodes_(seed) {
    const auto count = static_cast<int>(3 + rng_.Below(5));
    expect_ = std::max(3, count - static_cast<int>(rng_.Below((count + 1) / 2)));
    wipes_ = std::min(1, 2 * expect_ - 1 - count);
    sim::LinkFaults slow;
    slow.latency = rng_.Between({}, Milliseconds(rng_.Chance(300) ? 60 : 3));
    slow.jitter = slow.latency;
    cluster_.SetDefaultFaults(slow);
    std::vector<Name> names(count);
    for (int i = 0; i < count; ++i) names[i] = absl::StrCat("n", i);
    const bool one_name = rng_.Chance(500);
    const std::vector<Name> some(names.begin(), names.begin() + expect_);
    for (const Name& name : names) {
      nodes_.Seed(name, one_name ? std::vector<Name>{"all"} : some, expect_);
      cluster_.SetDiskFaults(name, {rng_.Between({}, Milliseconds(rng_.Chance(200) ? 80 : 5))});
      if (rng_.Chance(150)) Partition();
      cluster_.Advance(rng_.Between({}, Milliseconds(rng_.Chance(200) ? 1200 : 100)));
    }
  }

  void Run() {
    for (int round = 0; round < 3; ++round) {
      const uint64_t moment = rng_.Below(3);
      const auto has_come = [&] {
        return moment == 0 ||
               (moment == 1 ? !FirstSealed(nodes_).empty() : !nodes_.clusters.empty());
      };
      cluster_.AdvanceUntil(has_come, Seconds(4));
      cluster_.Advance(rng_.Between({}, Milliseconds(rng_.Chance(500) ? 30 : 400)));
      for (uint64_t i = rng_.Below(3); i < 3; ++i) Strike();
      nodes_.WriteEverywhere(SlotId{0}, absl::StrCat("(", round, ")"));
      cluster_.Advance(rng_.Between({}, Seconds(rng_.Chance(100) ? 30 : 4)));
      if (rng_.Chance(700)) Mend();
    }
    Mend();
    const bool whole = nodes_.BecomesWhole(Seconds(60));
    std::string notices;
    for (const Name& name : cluster_.names()) notices += name + ":\n" + nodes_.site(name).notices;
    INFO(notices);
    CHECK(nodes_.clusters.size() == 1);
    CHECK(whole);
    // A shard may wait with its first safe write until a lost founder is retired.
    const std::string content = nodes_.Write(SlotId{0}, /*tries=*/150);
    CHECK_FALSE(content.empty());
    for (const auto& [record, answer] : nodes_.acknowledged) CHECK(content.starts_with(answer));
    CHECK_FALSE(nodes_.Write(SlotId{kSlotCount - 1}, /*tries=*/150).empty());
  }

 private:
  void Partition() {
    std::vector<Name> side = cluster_.names();
    std::erase_if(side, [this](const Name&) { return rng_.Chance(500); });
    cluster_.Partition({side});
  }
  void Strike() {
    const std::vector<Name> names = cluster_.names();
    Name victim = rng_.Chance(500) ? FirstOwner(nodes_) : "";
    if (victim.empty() && rng_.Chance(500)) victim = FirstSealed(nodes_);
    if (victim.empty()) victim = names[rng_.Below(names.size())];
    const uint64_t kind = rng_.Below(4);
    if (kind == 0) return Partition();
    if (!cluster_.Running(victim)) return;
    if (kind == 1) return cluster_.Pause(victim);
    cluster_.Crash(victim, /*lose_unsynced=*/true, /*host_gone=*/rng_.Chance(300));
    if (kind == 2 && wipes_-- > 0) nodes_.Wipe(victim);
    if (rng_.Chance(300)) cluster_.Readdress(victim);
    if (rng_.Chance(500)) nodes_.Restart(victim);
  }
  void Mend() {
    const sim::LinkFaults slow = cluster_.default_faults();
    cluster_.Heal();
    cluster_.SetDefaultFaults(slow);
    for (const Name& name : cluster_.names()) {
      if (!cluster_.Running(name)) nodes_.Restart(name);
      if (cluster_.Paused(name)) cluster_.Resume(name);
    }
  }

  SeededNodes nodes_;
  sim::Cluster& cluster_ = nodes_.cluster;
  Rng& rng_ = nodes_.rng;
  int expect_, wipes_;
};

TEST_CASE("Nodes with seeds make one cluster under delays, crashes, lost disks and partitions") {
  const SeedRange seeds = SeedsToRun(11);
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    INFO("repeat with CLUSTERKIT_TRACE=1 CLUSTERKIT_SEEDS=" << seed << "-" << seed);
    RandomFounding(seed).Run();
  }
}

}  // namespace
}  // namespace clusterkit::deployment_test
