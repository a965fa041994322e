// Bare nodes before and during the switch from gossip to metadata, also with stored in-sync sets.

#include <algorithm>
#include <map>
#include <vector>

#include "sim/metadata_cluster.h"
#include "support/catch.h"

namespace clusterkit::sim {
namespace {

using Kind = RecordEvent::Kind;
using Fixture = MetadataCluster;

TEST_CASE("a cluster switches when its last node has safe writes, and drops a lost id") {
  Options options = Options::Loopback();
  options.voting = Voting::kAlways;
  Fixture f({1, 2}, options);
  const NodeId lost = f.cluster.IdOf("r2");
  f.ReplaceDisk("r2", "p1");
  for (const Name& name : f.cluster.names()) {
    f.cluster.Advance(absl::Seconds(5));
    CHECK(f.View("r1")->record() == nullptr);
    f.Upgrade(name);
  }
  CHECK(f.Soon([&] { return f.Status("r1").member && f.View("r1")->Find(lost) == nullptr; }));
  CHECK(f.Soon([&] { return f.Serves("p1") || f.Serves("r1") || f.Serves("r2"); }));
  CHECK(f.Status("r1").failures_survived == 1);
  CHECK(f.plane.violations().empty());
}

// Shards whose nodes are all down, with files as safe writes without metadata have left them.
struct StoredSets : MetadataCluster {
  static Options Gossip(Voting voting) {
    Options options = Options::Loopback();
    options.voting = voting;
    options.require_full_coverage = false;
    return options;
  }
  explicit StoredSets(int replicas, Voting voting = Voting::kAlways, int primaries = 1)
      : MetadataCluster({primaries, replicas}, Gossip(voting)), shard(View("p1")->self().shard) {
    for (const Name& name : cluster.names()) {
      copies[name] = {cluster.IdOf(name), plane.CopyOf(name).value_or(0)};
      cluster.OptionsOf(name).safe_writes = true;
    }
    for (const Name& name : cluster.names()) cluster.Crash(name);
  }
  // Without `in_sync` the node has a vote, and no set.
  void Store(const Name& name, uint64_t version, const std::vector<Name>& in_sync) {
    CopySet set{Epoch{50}, version};
    for (const Name& member : in_sync) set.members.push_back(copies.at(member));
    std::ranges::sort(set.members);
    PersistentState state = cluster.DiskOf(name).value_or(PersistentState());
    state.current_epoch = set.term;
    for (NodeRecord& node : state.nodes) node.term = set.term;
    state.ledger.emplace().voter.admitted = true;
    if (!in_sync.empty()) state.ledger->votes = {{shard, set.term, copies.at("p1").node, set}};
    cluster.SetDisk(name, state);
  }
  void Start(const std::vector<Name>& names) {
    for (const Name& name : names) REQUIRE(cluster.Restart(name).ok());
  }
  bool Leads(const Name& name) const { return View(name)->self().role == Role::kPrimary; }

  ShardId shard;
  std::map<Name, CopyId> copies;
};

TEST_CASE("in-sync sets that voters stored without metadata decide who may follow a lost primary") {
  StoredSets f(2);
  const Name in_sync = GENERATE("r1", "r2"), lagging = in_sync == "r1" ? "r2" : "r1";
  for (const Name& name : f.cluster.names()) f.Store(name, 1, {"p1", in_sync});
  f.Start({in_sync, lagging});
  CHECK(f.Soon([&] { return f.Leads(in_sync) || f.Leads(lagging); }));
  CHECK(f.Leads(in_sync));
  CHECK(f.Status(in_sync).member);
}

TEST_CASE("a voter that has lost its sets does not vouch for the outdated set of another") {
  StoredSets f(3);
  f.Store("r1", 0, {});
  f.Store("r2", 0, {});
  f.Store("r3", 1, {"p1", "r3"});
  f.Start({"r1", "r2", "r3"});
  CHECK(f.Soon([&] { return f.Status("r3").member; }));
  CHECK_FALSE(f.Soon([&] { return f.Leads("r1") || f.Leads("r2") || f.Leads("r3"); }));
}

TEST_CASE("stored sets are believed if half of the former voters tell, whoever is forgotten") {
  StoredSets f(4);
  const bool enough = GENERATE(false, true);
  for (const Name& name : f.cluster.names()) f.Store(name, 1, {"p1", "r1"});
  if (!enough) f.Store("r3", 0, {});
  f.Start({"r1", "r2", "r3"});
  f.cluster.Advance(absl::Milliseconds(200));
  REQUIRE(f.cluster.node("r1").Forget(f.copies["r4"].node).ok());
  CHECK(f.Soon([&] { return f.Status("r1").member; }));
  CHECK(f.Soon([&] { return f.Leads("r1"); }) == enough);
}

TEST_CASE("a replica can take over from a lost primary that alone had stored the sets") {
  StoredSets f(2, Voting::kWithSlots);
  for (const Name name : {"r1", "r2"}) f.Store(name, 0, {});
  f.Start({"r1", "r2"});
  CHECK(f.Soon([&] { return f.told["r1"].contains(Kind::kNotCarried); }));
  CHECK(absl::IsFailedPrecondition(f.cluster.node("r1").Failover(FailoverMode::kForce)));
  REQUIRE(f.cluster.node("r1").Failover(FailoverMode::kTakeover).ok());
  REQUIRE(f.Soon([&] { return f.Status("r1").member; }));
  CHECK_FALSE(f.Soon([&] { return f.Serves("r1"); }));
  REQUIRE(f.cluster.node("r1").OverruleDataGuard().ok());
  CHECK(f.Soon([&] { return f.Serves("r1"); }));
  CHECK(f.View("r1")->copies().agreed.tainted);
}

TEST_CASE("a node with stored sets joins no metadata that gives their slots to strangers") {
  StoredSets f(0, Voting::kAlways, /*primaries=*/2);
  for (const Name name : {"p1", "p2"}) f.Store(name, 1, {"p1"});
  // The stranger owns a slot of p2. A primary that was reset can also share a shard's id with it.
  const bool shares_shard_id = GENERATE(false, true);
  SlotSet slot;
  slot.Add(SlotId{kSlotCount - 1});
  for (const Name name : {"s1", "s2"}) {
    REQUIRE(f.cluster.AddNode(name).ok());
    f.Upgrade(name);
  }
  REQUIRE(f.cluster.node("s1").AddSlots(slot).ok());
  REQUIRE(f.cluster.node("s2").Meet(f.cluster.BusOf("s1")).ok());
  REQUIRE(f.Soon([&] { return f.Status("s1").member; }));
  if (shares_shard_id) {
    PersistentState state = f.cluster.DiskOf("p1").value_or(PersistentState());
    for (NodeRecord& node : state.nodes) {
      if (node.id == f.copies["p2"].node) node.shard = f.View("s1")->self().shard;
    }
    f.cluster.SetDisk("p1", state);
  }
  f.Start({"p1"});
  REQUIRE(f.cluster.node("s1").Meet(f.cluster.BusOf("p1")).ok());
  CHECK_FALSE(f.Soon([&] { return f.View("p1")->record() != nullptr; }));
  CHECK(f.refusals.contains("two"));
}

TEST_CASE("a forgotten primary that has lost its only copy joins without its slots") {
  StoredSets f(0, Voting::kAlways, /*primaries=*/3);
  for (const Name name : {"p1", "p2", "p3"}) f.Store(name, 1, {"p1"});
  f.plane.SetDataPresent("p1", false);
  f.Start({"p2", "p3"});
  REQUIRE(f.Soon([&] { return f.Status("p2").member; }));
  REQUIRE(f.cluster.node("p2").Forget(f.copies["p1"].node).ok());
  REQUIRE(f.Soon([&] { return f.View("p2")->slots().AssignedCount() < kSlotCount; }));
  f.cluster.Advance(absl::Seconds(70));  // The ban of a forgotten node ends.
  f.Start({"p1"});
  REQUIRE(f.cluster.node("p2").Meet(f.cluster.BusOf("p1")).ok());
  REQUIRE(f.Soon([&] { return f.Status("p1").member; }));
  CHECK_FALSE(f.Soon([&] { return f.View("p2")->slots().AssignedCount() == kSlotCount; }));
}

TEST_CASE("without metadata a primary whose data is missing moves no slot") {
  Fixture f({3, 1}, Options::Loopback());
  for (const Name name : {"r1", "r2", "r3"}) f.cluster.Pause(name);
  SlotSet slot;
  slot.Add(SlotId{0});
  f.plane.SetDataPresent("p1", false);
  f.cluster.Advance(absl::Milliseconds(100));
  REQUIRE(f.cluster.node("p1").MoveSlots(slot, f.cluster.IdOf("p2")).ok());
  f.cluster.Advance(absl::Milliseconds(400));
  CHECK(f.View("p1")->open_slots().HasNoMarks());
  CHECK(f.View("p2")->OwnerOf(SlotId{0})->id == f.cluster.IdOf("p1"));
}

TEST_CASE("voters that were never admitted found no record beside that of the others") {
  Options options = Options::Loopback();
  options.voting = Voting::kAlways;
  options.retire_after = absl::Seconds(2);
  Fixture f({1, 2}, options);
  f.cluster.Partition({{"p1", "r1"}});
  for (const Name name : {"new1", "new2"}) {
    REQUIRE(f.cluster.AddNode(name).ok());
    REQUIRE(f.cluster.node(name).Meet(f.cluster.BusOf("r2")).ok());
  }
  f.cluster.Advance(absl::Seconds(2));
  for (const Name& name : f.cluster.names()) f.Upgrade(name);
  CHECK(f.Soon([&] { return f.Status("p1").member; }));
  CHECK_FALSE(f.Soon([&] { return f.View("r2")->record() != nullptr; }));
}

}  // namespace
}  // namespace clusterkit::sim
