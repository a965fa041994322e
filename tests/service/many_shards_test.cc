// Processes with many shards: a cluster that grows, shrinks and heals by itself.

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/routing.h"
#include "controller/failover/replica_reports.h"
#include "metadata/hosting.h"
#include "service/deployed.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {
namespace {

using absl::Milliseconds;
using absl::Seconds;

size_t CountLed(Deployed& fleet, const Name& at, const Name& name) {
  return static_cast<size_t>(std::ranges::count(
      fleet.service(at).shards(), fleet.cluster.IdOf(name), &placement::Shard::primary));
}

std::vector<std::set<NodeId>> Holders(Deployed& fleet, const Name& at) {
  std::vector<std::set<NodeId>> holders;
  for (const placement::Shard& shard : fleet.service(at).shards()) {
    holders.emplace_back();
    for (const placement::Copy& copy : shard.copies) holders.back().insert(copy.node);
  }
  return holders;
}

TEST_CASE("three nodes share the primaries, and with three more the shards are split and spread") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  CHECK(fleet.service("n0").shards().size() == 6);
  CHECK(CountLed(fleet, "n0", "n1") == 2);
  for (int i = 0; i < 3; ++i) fleet.Grow();
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.service("n0").shards().size() == 12);
  CHECK(fleet.site("n0").volume.shards.size() == 6);
  CHECK(CountLed(fleet, "n0", "n5") == 2);
  CHECK(fleet.unknown == 0);
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a service's slot map names the node of each primary, but gives that node no authority") {
  Deployed fleet({});
  const auto check = [&](const Name& name) {
    const std::shared_ptr<const ClusterView> view = fleet.cluster.node(name).view();
    CHECK(view->slots().AssignedCount() == kSlotCount);
    CHECK(view->self().slot_count > 0);
    for (const placement::Shard& shard : fleet.service(name).shards()) {
      const SlotId slot = shard.slots.Ranges().back().last;
      CHECK(view->OwnerOf(slot) == view->Find(shard.primary));
      CHECK_FALSE(AuthorityFor(*view, slot, fleet.cluster.LocalNow(name)).has_value());
    }
  };
  REQUIRE(fleet.Settle() == kFine);
  check("n0");
  fleet.Grow();
  REQUIRE(fleet.Settle() == kFine);
  check("n0");
  check("n3");
  CHECK(fleet.cluster.DiskOf("n0").value_or(PersistentState()).slots.AssignedCount() == 0);
}

TEST_CASE("a node of a service that becomes a witness while it leads shards serves on") {
  Deployed fleet({.nodes = 4, .zones = 0});
  REQUIRE(fleet.Settle() == kFine);
  Node& node = fleet.cluster.node("n0");
  REQUIRE(node.view()->self().slot_count > 0);
  Options options = node.options();
  options.voting = Voting::kWitness;
  REQUIRE(node.Reconfigure(options).ok());
  fleet.cluster.Advance(Seconds(2));
  CHECK(fleet.TakesWrites());
}

TEST_CASE("the node of a service refuses the commands of a bare node") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  Node& node = fleet.cluster.node("n0");
  const NodeId other = fleet.cluster.IdOf("n1");
  const SlotSet own = node.view()->slots().SlotsOf(node.view()->self().id);
  for (const absl::Status& status :
       {node.RemoveSlots(own), node.BindSlots(own, other), node.MoveSlots(own, other),
        node.BeginExport(own, other), node.Replicate(other), node.HandOver(Seconds(1))})
    CHECK(absl::IsFailedPrecondition(status));
}

// Returns false if the cut has met no slots on their way, and so has not stalled the source.
bool SplitStallsAndGoesOn(absl::Duration cut_after) {
  // The only shard is split at once, and the new shard goes to nodes that have no copy yet.
  Deployed::Setup setup{.nodes = 5, .zones = 0, .asks = false};
  setup.service.placement.shards = 1;
  setup.prepare = [](sim::Site& site) { site.options.copies = 2; };
  Deployed fleet(setup);
  const auto shards = [&] { return fleet.service("n0").shards(); };
  // An earlier cut would not stall the source, which keeps its slots until the target answers.
  const auto takes_slots = [](const placement::Shard& shard) {
    return shard.split_from && shard.slots.Count() > 0;
  };
  REQUIRE(fleet.cluster.AdvanceUntil([&] { return std::ranges::any_of(shards(), takes_slots); },
                                     Seconds(10)));
  fleet.cluster.Advance(cut_after);
  const size_t at = takes_slots(shards()[0]) ? 0 : 1;
  const placement::Shard target = shards()[at], source = shards()[1 - at];
  const Name primary = fleet.MachineOf(target.primary);
  for (const placement::Copy& copy : source.copies) {
    REQUIRE(std::ranges::count(target.copies, copy.node, &placement::Copy::node) == 0);
    fleet.cluster.SetFaults(fleet.MachineOf(copy.node), primary, {.cut = true});
    fleet.cluster.SetFaults(primary, fleet.MachineOf(copy.node), {.cut = true});
  }
  if (!fleet.Within(Seconds(10), [&] { return fleet.Said("stands still"); })) return false;
  // The slots that were on their way arrive. The others stay at the source for as long as the
  // source suspects a copy of the target.
  const auto has_gained = [&](const placement::Shard& shard) {
    return shard.id == target.id && shard.primary != target.primary &&
           shard.slots.Count() > target.slots.Count();
  };
  CHECK(fleet.Within(Seconds(5), [&] { return std::ranges::any_of(shards(), has_gained); }));
  return true;
}

TEST_CASE("the target of a split hands over if its primary reaches no copy of the source") {
  // A batch of slots is on its way for a few milliseconds.
  absl::Duration cut_after;
  while (!SplitStallsAndGoesOn(cut_after)) {
    cut_after += absl::Milliseconds(2);
    REQUIRE(cut_after < absl::Milliseconds(30));
  }
}

TEST_CASE("a copy that has moved is evicted only after its primary has left it out of the set") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.Grow();
  const auto newest = [&] { return fleet.View("n0")->record()->hosting->version; };
  int evicted = 0;
  for (const Instant end = fleet.cluster.now() + Seconds(20); evicted < 2;) {
    REQUIRE(fleet.cluster.now() < end);
    const metadata::VersionPtr before = newest();
    fleet.cluster.Advance(absl::Microseconds(200));
    const metadata::VersionPtr after = newest();
    for (const metadata::Replica& replica : before->content->hosted) {
      if (after->content->Has(replica.id)) continue;
      ++evicted;
      CHECK_FALSE(after->content->Find(replica.id.shard)->in_sync.AdmitsCopyAt(replica.id.node));
    }
  }
}

TEST_CASE("one node takes safe writes, and needs a second copy once it has had one") {
  Deployed fleet({.nodes = 1});
  CHECK(fleet.Settle() == kFine);
  const Name second = fleet.Grow();
  CHECK(fleet.Settle() == kFine);
  fleet.cluster.Crash(second);
  fleet.cluster.Advance(Seconds(8));
  const int before = fleet.answered;
  fleet.cluster.Advance(Seconds(2));
  CHECK(fleet.answered == before);
  CHECK(fleet.Said("copies"));
  fleet.Grow();
  CHECK(fleet.TakesWrites(Seconds(10)));
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a rolling restart moves only primaries, and no write has an unknown outcome") {
  Deployed fleet({.nodes = 4, .zones = 4, .service = {.placement = {.shards = 8}}});
  REQUIRE(fleet.Settle() == kFine);
  const auto before = Holders(fleet, "n0");
  for (const Name& name : fleet.cluster.names()) {
    // The process ends before Service::shards() catches up with its node.
    const auto leads_nothing = [&] {
      const auto view = fleet.View(name);
      const auto shards = metadata::ShardsToPlace(
          *view->record()->hosting->version->content,
          [](const NodeId& /*host*/) -> const metadata::Report* { return nullptr; });
      CHECK(std::ranges::count(shards, view->self().id, &placement::Shard::primary) == 0);
    };
    const Instant began = fleet.cluster.now();
    CHECK(fleet.Depart(name, Departure::kStop, Seconds(5), leads_nothing) == absl::OkStatus());
    CHECK(fleet.cluster.now() - began <= Milliseconds(500));
    CHECK_FALSE(fleet.cluster.Running(name));
    fleet.cluster.Advance(Seconds(1));
    fleet.Restart(name);
    REQUIRE(fleet.Settle() == kFine);
  }
  CHECK(Holders(fleet, "n0") == before);
  CHECK(fleet.unknown == 0);
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("three machines are lost one after the other, with no operator") {
  Deployed fleet({.nodes = 6, .service = {.placement = {.replace_after = Seconds(5)}}});
  for (const Name name : {"n0", "n1", "n2"}) {
    REQUIRE(fleet.Settle() == kFine);
    fleet.cluster.Crash(name, /*lose_unsynced=*/true, /*host_gone=*/true);
    CHECK(fleet.TakesWrites());
  }
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a node that leaves is emptied first, and stays if too few copies would be left") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  CHECK(fleet.Depart("n2", Departure::kLeave, Seconds(10)) == absl::OkStatus());
  CHECK_FALSE(fleet.cluster.Running("n2"));
  CHECK(absl::IsFailedPrecondition(fleet.Depart("n1", Departure::kLeave, Seconds(3))));
  CHECK(fleet.cluster.Running("n1"));
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.unknown == 0);
}

TEST_CASE("a pause of placement holds new nodes empty, and lets failovers go on") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.service("n1").PausePlacement(true);
  const Name fresh = fleet.Grow();
  fleet.cluster.Advance(Seconds(4));
  fleet.cluster.Crash("n0");
  CHECK(fleet.TakesWrites());
  CHECK(fleet.site(fresh).volume.shards.empty());
  fleet.service("n1").PausePlacement(false);
  CHECK(fleet.Settle() == kFine);
}

TEST_CASE("a node that yields leads nothing while another can, and gets its share back") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  const auto before = Holders(fleet, "n0");
  fleet.service("n0").YieldPrimaries(true);
  CHECK(fleet.Within(Seconds(2), [&] { return CountLed(fleet, "n1", "n0") == 0; }));
  fleet.cluster.Advance(Seconds(5));
  const auto version = [&] { return fleet.View("n1")->record()->version; };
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
  CHECK(fleet.TakesWrites());

  for (const Name& name : fleet.cluster.names()) fleet.service(name).YieldPrimaries(false);
  CHECK(fleet.Settle() == kFine);
  CHECK(CountLed(fleet, "n1", "n0") == 2);
  CHECK(Holders(fleet, "n0") == before);
  CHECK(fleet.unknown == 0);
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a node can leave while another yields") {
  Deployed fleet({.nodes = 4, .zones = 4, .service = {.placement = {.shards = 8}}});
  REQUIRE(fleet.Settle() == kFine);
  fleet.service("n0").YieldPrimaries(true);
  REQUIRE(fleet.cluster.node("n3").Leave(Seconds(60)).ok());
  CHECK(fleet.Within(Seconds(30), [&] {
    return fleet.View("n1")->nodes().size() == 3 && CountLed(fleet, "n1", "n0") == 0;
  }));
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a node whose syncs hang gives up its primaries") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.site("n0").faults.sync_hangs = true;
  fleet.cluster.Advance(Seconds(3));
  CHECK(fleet.TakesWrites());
  fleet.site("n0").faults.sync_hangs = false;
  CHECK(fleet.Settle() == kFine);
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a primary whose hung disk hides its replacement sends its callers away") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  std::vector<SlotId> led;
  for (const placement::Shard& shard : fleet.service("n0").shards()) {
    if (shard.primary == fleet.cluster.IdOf("n0"))
      led.push_back(shard.slots.Ranges().front().first);
  }
  REQUIRE_FALSE(led.empty());
  fleet.site("n0").faults.sync_hangs = true;
  fleet.cluster.SetDiskFaults("n0", {.sync_latency = Seconds(20)});
  fleet.cluster.Advance(Seconds(4));
  for (const SlotId slot : led) {
    const auto end = std::make_shared<std::optional<Outcome::Kind>>();
    fleet.service("n0").Write(slot, kCount, Safety::kSafe,
                              [end](const Outcome& outcome) { *end = outcome.kind; });
    CHECK((*end == Outcome::Kind::kRefused || *end == Outcome::Kind::kElsewhere));
  }
  CHECK(fleet.TakesWrites());
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a node that nobody can copy from does not get primaries back again and again") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  constexpr uint16_t kClosedPort = 7001;
  fleet.site("n0").options.copies_port = kClosedPort;
  for (const Name name : {"n1", "n2"})
    fleet.cluster.SetFaults(name, "n0", {.refused_port = kClosedPort});
  fleet.Restart("n0");
  const int before = fleet.steps;
  fleet.cluster.Advance(Seconds(30));
  CHECK(fleet.steps - before > 0);
  CHECK(fleet.steps - before <= 10);
  CHECK(fleet.CheckHistories() == kFine);
}

TEST_CASE("a node that runs and opens nothing loses its primaries") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.cluster.Crash("n0", /*lose_unsynced=*/false, /*host_gone=*/true);
  fleet.site("n0").faults.sync_hangs = true;
  fleet.Restart("n0");
  CHECK(fleet.TakesWrites(Seconds(3)));
  CHECK(CountLed(fleet, "n1", "n0") == 0);
}

TEST_CASE("a node that has stopped answers no read, even for a shard that it could not hand over") {
  Deployed fleet({.nodes = 1});
  REQUIRE(fleet.Settle() == kFine);
  bool done = false;
  const auto read = [&] {
    fleet.service("n0").Read(SlotId{0}, "", Safety::kFast, [&](const Outcome& outcome) {
      done = outcome.kind == Outcome::Kind::kDone;
    });
  };
  read();
  REQUIRE(std::exchange(done, false));
  fleet.Depart("n0", Departure::kStop, Milliseconds(1), read).IgnoreError();
  CHECK_FALSE(done);
}

TEST_CASE("a snapshot keeps to the limit of bytes a second") {
  const uint64_t limit = GENERATE(400000, 0);
  const PlacementOptions placement{
      .shards = 6, .replace_after = Seconds(1), .bytes_per_second = limit};
  Deployed fleet({.service = {.placement = placement}});
  REQUIRE(fleet.Settle() == kFine);
  for (const Name& name : fleet.cluster.names())
    fleet.service(name).Write(SlotId{0}, std::string(500000, 'x'), Safety::kSafe,
                              [](const Outcome&) {});
  fleet.cluster.Advance(Seconds(1));
  // A restart shortens the logs, so the new copy needs a snapshot.
  for (const Name& name : fleet.cluster.names()) fleet.cluster.Crash(name);
  for (const Name name : {"n0", "n1"}) fleet.Restart(name);
  fleet.Grow();
  CHECK(fleet.Within(Seconds(5), [&] { return sim::WhyNotAtRest(fleet).empty(); }) == (limit == 0));
  CHECK(fleet.Settle() == kFine);
}

TEST_CASE("a node that cannot open a shard says so, and its copies go to others") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.site(fleet.Grow()).volume.full = true;
  // A server ends when its service is not healthy.
  CHECK(fleet.Within(Seconds(10), [&] { return !fleet.cluster.Running("n3"); }));
  CHECK(fleet.Said("the disk is full"));
  CHECK(fleet.Settle() == kFine);
}

TEST_CASE("data that may be the last of its shard is kept after the loss of the state file") {
  Deployed fleet({.nodes = 5, .zones = 5, .service = {.placement = {.shards = 10}}});
  REQUIRE(fleet.Settle() == kFine);
  std::vector<Name> holders;
  const std::set<NodeId> ids = Holders(fleet, "n0").front();
  holders.reserve(ids.size());
  for (const NodeId& id : ids) holders.push_back(fleet.cluster.NameOf(id));
  fleet.cluster.Crash(holders[0]);
  fleet.cluster.SetDisk(holders[0], std::nullopt);
  fleet.service(holders[1]).PausePlacement(true);
  fleet.cluster.Crash(holders[2]);
  fleet.Restart(holders[0]);
  fleet.cluster.Advance(Seconds(8));
  CHECK(fleet.View(holders[0])->record()->member);
  CHECK(
      fleet.site(holders[0]).volume.shards.contains(fleet.service(holders[1]).shards().front().id));
}

TEST_CASE("a node without a lease does not say that it leads") {
  Deployed all({});
  REQUIRE(all.Settle() == kFine);
  Name leader;
  for (const Name& name : all.cluster.names()) {
    if (all.service(name).status().leads) leader = name;
  }
  REQUIRE_FALSE(leader.empty());
  for (const Name& name : all.cluster.names()) {
    if (name != leader) all.cluster.Pause(name);
  }
  all.cluster.Advance(Seconds(2));
  CHECK_FALSE(all.service(leader).status().leads);
}

TEST_CASE("the log names a new shard by the id that the shard has") {
  Deployed all({});
  REQUIRE(all.Settle() == kFine);
  std::vector<std::string> named;
  all.cluster.AddRecordSink([&](const Name& /*name*/, const RecordEvent& event) {
    constexpr std::string_view kWords = "the new shard ";
    if (const size_t at = event.text.find(kWords); at != std::string::npos)
      named.push_back(event.text.substr(at + kWords.size(), 8));
  });
  all.Grow();
  REQUIRE(all.Within(Seconds(20), [&] { return !named.empty(); }));
  REQUIRE(all.Settle() == kFine);
  CHECK(std::ranges::any_of(all.service("n0").shards(), [&](const auto& shard) {
    return shard.id.ToHex().starts_with(named.front());
  }));
}

TEST_CASE("one call recovers all shards after the loss of most machines") {
  Deployed fleet({.nodes = 5, .zones = 5, .service = {}});
  REQUIRE(fleet.Settle() == kFine);
  for (const Name name : {"n0", "n1", "n2"}) fleet.cluster.Crash(name);
  fleet.cluster.Advance(Seconds(3));
  const RecoveryPlan plan = fleet.cluster.node("n3").PlanRecovery().value_or(RecoveryPlan());
  CHECK(plan.lost_voters.size() == 3);
  REQUIRE(fleet.cluster.node("n3").Recover(plan).ok());
  CHECK(fleet.TakesWrites(Seconds(20)));
}

TEST_CASE("a recovery waits for a survivor that is still opening its copies") {
  Deployed fleet({});
  REQUIRE(fleet.Settle() == kFine);
  fleet.cluster.Crash("n2");
  fleet.cluster.Advance(Seconds(3));
  fleet.site("n2").faults.sync_hangs = true;
  fleet.Restart("n2");
  fleet.cluster.Advance(Seconds(1));
  for (const Name name : {"n0", "n1"}) fleet.cluster.Crash(name);
  fleet.cluster.Advance(Seconds(3));
  Node& survivor = fleet.cluster.node("n2");
  REQUIRE(absl::IsUnavailable(survivor.Recover(survivor.PlanRecovery().value())));
  fleet.site("n2").faults.sync_hangs = false;
  fleet.cluster.Advance(Seconds(1));
  const RecoveryPlan plan = survivor.PlanRecovery().value();
  CHECK(plan.shards.size() == 6);
  for (const auto& shard : plan.shards) CHECK_FALSE(shard.all_data);
  CHECK(survivor.Recover(plan) == absl::OkStatus());
}

TEST_CASE("a service takes no slots by hand, and checks its options") {
  Deployed fleet({.nodes = 1});
  REQUIRE(fleet.Settle() == kFine);
  CHECK(fleet.cluster.node("n0").AddSlots(SlotSet::Of({SlotId{0}, SlotId{0}})) ==
        absl::FailedPreconditionError("this cluster places its slots by itself"));

  const int shards = GENERATE(0, PlacementOptions::kMaxShards + 1);
  const std::unique_ptr<Transport> transport = fleet.cluster.NewTransport("n0");
  InMemory<TextMachine> machines;
  Service other({.placement = {.shards = shards}}, machines, {transport.get(), {}, {}});
  CHECK(absl::IsInvalidArgument(other.Start(&fleet.cluster.node("n0"), {})));
}

}  // namespace
}  // namespace clusterkit::deployment_test
