// Processes with many shards: a cluster that grows, shrinks and heals by itself.

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "service/hosting_nodes.h"
#include "support/catch.h"

namespace clusterkit::hosting_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;

size_t CountLed(Fleet& fleet, const Name& at, const Name& name) {
  return static_cast<size_t>(std::ranges::count(
      fleet.service(at).shards(), fleet.cluster.IdOf(name), &placement::Shard::primary));
}

std::vector<std::set<NodeId>> Holders(Fleet& fleet, const Name& at) {
  std::vector<std::set<NodeId>> holders;
  for (const placement::Shard& shard : fleet.service(at).shards()) {
    holders.emplace_back();
    for (const placement::Copy& copy : shard.copies) holders.back().insert(copy.node);
  }
  return holders;
}

TEST_CASE("three nodes share the primaries, and with three more the shards are split and spread") {
  Fleet fleet({});
  REQUIRE(fleet.Settle().empty());
  CHECK(fleet.service("n0").shards().size() == 6);
  CHECK(CountLed(fleet, "n0", "n1") == 2);
  for (int i = 0; i < 3; ++i) fleet.Add();
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.service("n0").shards().size() == 12);
  CHECK(fleet.volume("n0").shards.size() == 6);
  CHECK(CountLed(fleet, "n0", "n5") == 2);
  CHECK(fleet.unknown == 0);
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("one node takes safe writes, and needs a second copy once it has had one") {
  Fleet fleet({.founders = 1});
  CHECK(fleet.Settle() == kFine);
  const Name second = fleet.Add();
  CHECK(fleet.Settle() == kFine);
  fleet.cluster.Crash(second);
  fleet.cluster.Advance(Seconds(8));
  CHECK_FALSE(fleet.Serves(Seconds(2)));
  CHECK(fleet.warnings.find("copies") != std::string::npos);
  fleet.Add();
  CHECK(fleet.Serves(Seconds(10)));
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("a rolling restart moves only primaries, and no write has an unknown outcome") {
  Fleet fleet({.founders = 4, .zones = 4, .placement = {.shards = 8}});
  REQUIRE(fleet.Settle() == kFine);
  const auto before = Holders(fleet, "n0");
  for (const Name& name : fleet.cluster.names()) {
    REQUIRE(fleet.cluster.node(name).Stop(Seconds(5)).ok());
    fleet.cluster.Advance(Milliseconds(500));
    CHECK(CountLed(fleet, name, name) == 0);
    fleet.cluster.Crash(name);
    fleet.cluster.Advance(Seconds(1));
    REQUIRE(fleet.cluster.Restart(name).ok());
    REQUIRE(fleet.Settle() == kFine);
  }
  CHECK(Holders(fleet, "n0") == before);
  CHECK(fleet.unknown == 0);
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("three machines are lost one after the other, with no operator") {
  Fleet fleet({.founders = 6, .placement = {.replace_after = Seconds(5)}});
  for (const Name name : {"n0", "n1", "n2"}) {
    REQUIRE(fleet.Settle() == kFine);
    fleet.cluster.Crash(name, /*lose_unsynced=*/true, /*host_gone=*/true);
    CHECK(fleet.Serves());
  }
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("a node that leaves is emptied first, and stays if too few copies would be left") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  std::vector<absl::Status> ends;
  fleet.cluster.AddEventSink([&](const sim::Cluster::TracedEvent& traced) {
    if (const auto* departed = std::get_if<Departed>(&traced.event))
      ends.push_back(departed->status);
  });
  REQUIRE(fleet.cluster.node("n2").Leave(Seconds(10)).ok());
  REQUIRE(fleet.Within(Seconds(11), [&] { return ends.size() == 1; }));
  CHECK(ends[0] == absl::OkStatus());
  fleet.cluster.Crash("n2");
  REQUIRE(fleet.cluster.node("n1").Leave(Seconds(3)).ok());
  REQUIRE(fleet.Within(Seconds(4), [&] { return ends.size() == 2; }));
  CHECK(absl::IsFailedPrecondition(ends[1]));
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.unknown == 0);
}

TEST_CASE("a pause of placement holds new nodes empty, and lets failovers go on") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.service("n1").PausePlacement(true);
  const Name fresh = fleet.Add();
  fleet.cluster.Advance(Seconds(4));
  fleet.cluster.Crash("n0");
  CHECK(fleet.Serves());
  CHECK(fleet.volume(fresh).shards.empty());
  fleet.service("n1").PausePlacement(false);
  CHECK(fleet.Settle() == kFine);
}

TEST_CASE("a node that yields leads nothing while another can, and gets its share back") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  const auto before = Holders(fleet, "n0");
  fleet.service("n0").YieldPrimaries(true);
  CHECK(fleet.Within(Seconds(2), [&] { return CountLed(fleet, "n1", "n0") == 0; }));
  fleet.cluster.Advance(Seconds(5));
  const auto version = [&] { return fleet.cluster.node("n1").view()->record()->version; };
  const auto stays_still = [&] {
    const uint64_t at = version();
    fleet.cluster.Advance(Seconds(5));
    return version() == at;
  };
  CHECK(stays_still());
  CHECK(CountLed(fleet, "n1", "n0") == 0);

  for (const Name name : {"n1", "n2"}) fleet.service(name).YieldPrimaries(true);
  fleet.cluster.Advance(Seconds(2));
  CHECK(stays_still());
  CHECK(fleet.Serves());

  for (const Name& name : fleet.cluster.names()) fleet.service(name).YieldPrimaries(false);
  CHECK(fleet.Settle() == kFine);
  CHECK(CountLed(fleet, "n1", "n0") == 2);
  CHECK(Holders(fleet, "n0") == before);
  CHECK(fleet.unknown == 0);
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("a node forgets a dead node that it has followed since the founding") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  const std::vector<Name> names = fleet.cluster.names();
  const auto primary_of = [&](const Name& name) {
    return fleet.cluster.node(name).view()->self().primary;
  };
  const auto follower =
      std::ranges::find_if(names, [&](const Name& name) { return primary_of(name).has_value(); });
  REQUIRE(follower != names.end());
  const NodeId dead = primary_of(*follower).value_or(NodeId());
  fleet.cluster.Crash(fleet.cluster.NameOf(dead));
  fleet.cluster.Advance(Seconds(3));
  Node& node = fleet.cluster.node(*follower);
  CHECK(node.Forget(dead) == absl::OkStatus());
  CHECK(fleet.Within(Seconds(10), [&] { return node.view()->Find(dead) == nullptr; }));
  CHECK(fleet.Serves());
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("a node can leave while another yields") {
  Fleet fleet({.founders = 4, .zones = 4, .placement = {.shards = 8}});
  REQUIRE(fleet.Settle() == kFine);
  fleet.service("n0").YieldPrimaries(true);
  REQUIRE(fleet.cluster.node("n3").Leave(Seconds(60)).ok());
  CHECK(fleet.Within(Seconds(30), [&] {
    return fleet.cluster.node("n1").view()->nodes().size() == 3 && CountLed(fleet, "n1", "n0") == 0;
  }));
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("a node whose syncs hang gives up its primaries") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.volume("n0").syncs_hang = true;
  fleet.cluster.Advance(Seconds(3));
  CHECK(fleet.Serves());
  fleet.volume("n0").syncs_hang = false;
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("a node that nobody can copy from does not get primaries back again and again") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.cluster.Crash("n0");
  fleet.volume("n0").unreachable = true;
  REQUIRE(fleet.cluster.Restart("n0").ok());
  const int before = fleet.steps;
  fleet.cluster.Advance(Seconds(30));
  CHECK(fleet.steps - before > 0);
  CHECK(fleet.steps - before <= 10);
  CHECK(fleet.CheckHistories() == absl::OkStatus());
}

TEST_CASE("a node that runs and opens nothing loses its primaries") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.cluster.Crash("n0", /*lose_unsynced=*/false, /*host_gone=*/true);
  fleet.volume("n0").syncs_hang = true;
  REQUIRE(fleet.cluster.Restart("n0").ok());
  CHECK(fleet.Serves(Seconds(3)));
  CHECK(CountLed(fleet, "n1", "n0") == 0);
}

TEST_CASE("a node that has stopped answers no read, even for a shard that it could not hand over") {
  Fleet fleet({.founders = 1});
  REQUIRE(fleet.Settle() == kFine);
  REQUIRE(fleet.cluster.node("n0").Stop(Milliseconds(1)).ok());
  fleet.cluster.Advance(Milliseconds(60));
  bool done = false;
  fleet.service("n0").Read(SlotId{0}, "", Safety::kFast, [&](const Outcome& outcome) {
    done = outcome.kind == Outcome::Kind::kDone;
  });
  CHECK_FALSE(done);
  fleet.cluster.Crash("n0");
}

TEST_CASE("a snapshot keeps to the limit of bytes a second") {
  Fleet fleet(
      {.placement = {.shards = 6, .replace_after = Seconds(1), .bytes_per_second = 400000}});
  REQUIRE(fleet.Settle() == kFine);
  for (const Name& name : fleet.cluster.names())
    fleet.service(name).Write(SlotId{0}, std::string(500000, 'x'), Safety::kSafe,
                              [](const Outcome&) {});
  fleet.cluster.Advance(Seconds(1));
  // A restart shortens the logs, so the new copy needs a snapshot.
  for (const Name& name : fleet.cluster.names()) fleet.cluster.Crash(name);
  for (const Name name : {"n0", "n1"}) REQUIRE(fleet.cluster.Restart(name).ok());
  fleet.Add();
  CHECK_FALSE(fleet.Within(Seconds(5), [&] { return fleet.Unrest().empty(); }));
  CHECK(fleet.Settle() == kFine);
}

TEST_CASE("a node that cannot open a shard says so, and its copies go to others") {
  Fleet fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.volume("n3").full = true;
  fleet.Add();
  CHECK(fleet.Within(Seconds(10), [&] { return !fleet.service("n3").status().health.ok(); }));
  CHECK(fleet.warnings.find("the disk is full") != std::string::npos);
  fleet.cluster.Crash("n3");
  CHECK(fleet.Settle() == kFine);
}

TEST_CASE("data that may be the last of its shard is kept after the loss of the state file") {
  Fleet fleet({.founders = 5, .zones = 5, .placement = {.shards = 10}});
  REQUIRE(fleet.Settle() == kFine);
  std::vector<Name> holders;
  const std::set<NodeId> ids = Holders(fleet, "n0").front();
  holders.reserve(ids.size());
  for (const NodeId& id : ids) holders.push_back(fleet.cluster.NameOf(id));
  fleet.cluster.Crash(holders[0]);
  fleet.cluster.SetDisk(holders[0], std::nullopt);
  fleet.service(holders[1]).PausePlacement(true);
  fleet.cluster.Crash(holders[2]);
  REQUIRE(fleet.cluster.Restart(holders[0]).ok());
  fleet.cluster.Advance(Seconds(8));
  CHECK(fleet.cluster.node(holders[0]).view()->record()->member);
  CHECK(fleet.volume(holders[0]).shards.contains(fleet.service(holders[1]).shards().front().id));
}

TEST_CASE("one call recovers all shards after the loss of most machines") {
  Fleet fleet({.founders = 5, .zones = 5, .placement = {}});
  REQUIRE(fleet.Settle() == kFine);
  for (const Name name : {"n0", "n1", "n2"}) fleet.cluster.Crash(name);
  fleet.cluster.Advance(Seconds(3));
  const RecoveryPlan plan = fleet.cluster.node("n3").PlanRecovery().value_or(RecoveryPlan());
  CHECK(plan.lost_voters.size() == 3);
  REQUIRE(fleet.cluster.node("n3").Recover(plan).ok());
  CHECK(fleet.Serves(Seconds(20)));
}

TEST_CASE("a service with many shards moves no single slots, and checks its options") {
  Fleet fleet({.founders = 1});
  REQUIRE(fleet.Settle() == kFine);
  CHECK(absl::IsFailedPrecondition(fleet.service("n0").MoveSlots({}, fleet.cluster.IdOf("n0"))));
  REQUIRE(fleet.cluster.node("n0").AddSlots(SlotSet::Of({SlotId{0}, SlotId{0}})).ok());
  fleet.cluster.Advance(Seconds(1));
  CHECK(fleet.warnings.find("places its slots by itself") != std::string::npos);

  const int shards = GENERATE(0, PlacementOptions::kMaxShards + 1);
  const std::unique_ptr<Transport> transport = fleet.cluster.NewTransport("n0");
  Service other({.placement = {.shards = shards}}, fleet.volume("other"),
                {transport.get(), {}, {}});
  CHECK(absl::IsInvalidArgument(other.Start(&fleet.cluster.node("n0"), {})));
}

}  // namespace
}  // namespace clusterkit::hosting_test
