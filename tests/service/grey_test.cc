// A node that is slow or busy, and not dead.

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "clusterkit/service/report.h"
#include "controller/placement/placement_driver.h"
#include "metadata/hosting.h"
#include "service/grey_nodes.h"
#include "service/shards/hosted_shard.h"
#include "support/sanitized.h"

namespace clusterkit::deployment_test {
namespace {

TEST_CASE(
    "a slow node loses its sets, primaries and office, is named, and returns when it is well") {
  GreyNodes nodes(3);
  const Name slow = nodes.Controller();
  nodes.PutOnProbation(slow);
  nodes.cluster.Advance(absl::Seconds(30));
  CHECK(nodes.OnProbation() == std::set{slow});
  CHECK(nodes.Holds(slow, /*in_sync=*/true) == 0);
  CHECK(nodes.Controller() != slow);
  CHECK(nodes.Said("is set aside, because it has held writes up"));
  nodes.SetSync(slow, 1);
  CHECK(nodes.Settle() == kFine);
  CHECK(nodes.OnProbation().empty());
  CHECK(nodes.CheckHistories() == kFine);
}

TEST_CASE("a voter on probation lets the other voter succeed the controller") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  const Name controller = nodes.Controller();
  std::vector<Name> others = nodes.Running();
  std::erase(others, controller);
  // In one of the two runs the voter on probation comes first in the list of voters.
  if (GENERATE(false, true)) std::swap(others[0], others[1]);
  const Name slow = others[0], healthy = others[1];
  nodes.PutOnProbation(slow);
  // With a slow disk, the voter would lose the election whatever its turn is.
  nodes.SetSync(slow, 1);
  nodes.cluster.Advance(absl::Milliseconds(500));
  REQUIRE(nodes.OnProbation() == std::set{slow});
  nodes.cluster.Crash(controller);
  const NodeId former = nodes.cluster.IdOf(controller);
  const auto next = [&] { return nodes.View(healthy)->record()->controller.value_or(former); };
  REQUIRE(nodes.cluster.AdvanceUntil([&] { return next() != former; }, absl::Seconds(5)));
  CHECK(nodes.MachineOf(next()) == healthy);
}

TEST_CASE("the commit that sets a node aside also names the successors of its primaries") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  const Name controller = nodes.Controller(), slow = controller == "n0" ? "n1" : "n0";
  const NodeId id = nodes.cluster.IdOf(slow);
  const auto content = [&] { return nodes.View(controller)->record()->hosting->version->content; };
  // Each commit takes long enough for this test to see it.
  for (const Name& name : nodes.Running()) nodes.SetSync(name, name == slow ? 300 : 30);
  REQUIRE(
      nodes.cluster.AdvanceUntil([&] { return content()->IsOnProbation(id); }, absl::Seconds(10)));
  const auto is_handed_over = [](const metadata::ShardDescriptor& shard) {
    return !shard.successor.IsZero();
  };
  CHECK(std::ranges::count_if(content()->shards, is_handed_over) == 2);
}

TEST_CASE("a node stays ready while its copies are behind for a moment, but not after a restart") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  nodes.cluster.Advance(absl::Seconds(5));
  const bool restarts = GENERATE(false, true);
  if (restarts) nodes.Restart("n1");
  nodes.SetSync("n1", 100);
  nodes.cluster.Advance(absl::Seconds(3));
  REQUIRE(nodes.Holds("n1", /*in_sync=*/true) < nodes.Holds("n1", /*in_sync=*/false));
  CHECK(nodes.IsReady("n1") == !restarts);
  nodes.cluster.Advance(absl::Seconds(5));
  CHECK_FALSE(nodes.IsReady("n1"));
}

TEST_CASE("a handover ends at once when its successor falls silent") {
  const Options options;
  Rng rng(1);
  metadata::ShardDescriptor shard;
  shard.successor = NodeId::Random(rng);
  ReplicationStatus status;
  status.progress.offset = 2;
  status.confirmed = {{{shard.successor, 1}, shard.term, 1}};
  LeadershipTransfer transfer(options);
  for (const bool silent : {false, false, true}) {
    transfer.Advance({shard, status, /*may_begin=*/true, silent, Instant()});
    status.obeys_pause = transfer.pause();
    CHECK(transfer.failed() == silent);
  }
}

TEST_CASE("a slow primary hands over, although each of its syncs outlasts a handover's deadline") {
  auto setup = GreyNodes::SetupOf(3, absl::Minutes(5), absl::Seconds(15));
  setup.node.copy_timeout = absl::Milliseconds(100);
  GreyNodes nodes(std::move(setup));
  nodes.SetSync("n1", 300);
  CHECK(nodes.Within(absl::Seconds(15), [&] { return nodes.Leads("n1") == 0; }));
  CHECK(nodes.OnProbation() == std::set<Name>{"n1"});
}

TEST_CASE("a copy that holds writes up whenever it tries to enter the set is slow, too") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  nodes.SetSync("n1", 2500);
  CHECK(
      nodes.Within(absl::Seconds(12), [&] { return nodes.OnProbation() == std::set<Name>{"n1"}; }));
}

TEST_CASE("a slow primary is set aside although it leads the only shard that is written") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  nodes.asks = false;
  const placement::Shard shard = nodes.Shards().front();
  const Name slow = nodes.MachineOf(shard.primary);
  const bool pauses = GENERATE(false, true);
  for (const Name& other : pauses ? std::vector<Name>() : nodes.Neighbours(slow)) {
    nodes.cluster.SetFaults(slow, other, {.latency = absl::Milliseconds(150)});
    nodes.cluster.SetFaults(other, slow, {.latency = absl::Milliseconds(150)});
  }
  for (int round = 0; round < 20 && nodes.OnProbation().empty(); ++round) {
    for (int step = 0; step < 25; ++step) {
      if (pauses && step == 10) nodes.cluster.Pause(slow);
      if (!nodes.cluster.Paused(slow))
        nodes.service(slow).Write(shard.slots.Ranges().front().first, kCount, Safety::kSafe,
                                  [](const Outcome&) {});
      nodes.cluster.Advance(absl::Milliseconds(20));
    }
    nodes.cluster.Resume(slow);
  }
  CHECK(nodes.OnProbation() == std::set{slow});
}

TEST_CASE("nobody is set aside if all disks are slow, or if one node pauses once") {
  GreyNodes nodes(3);
  nodes.cluster.Pause("n1");
  nodes.cluster.Advance(absl::Seconds(3));
  nodes.cluster.Resume("n1");
  nodes.cluster.Advance(absl::Seconds(3));
  for (const int millis : {100, 200}) {
    for (int n = 0; n < 3; ++n) nodes.SetSync(absl::StrCat("n", n), millis + n * millis / 3);
    nodes.cluster.Advance(absl::Seconds(20));
  }
  CHECK(!nodes.Said("is set aside"));
}

TEST_CASE("nobody stays aside if all links lose frames alike") {
  Deployed::Setup setup = GreyNodes::SetupOf(GENERATE(3, 5), absl::Minutes(5), absl::Seconds(2));
  setup.seed = GENERATE(range(1, kSanitized ? 2 : 4));
  GreyNodes nodes(std::move(setup));
  nodes.PutOnProbation("n1");
  nodes.SetSync("n1", 1);
  nodes.cluster.SetDefaultFaults({.loss_per_mille = 10});
  nodes.cluster.Advance(absl::Seconds(30));
  CHECK_FALSE(nodes.Within(absl::Seconds(40), [&] { return !nodes.OnProbation().empty(); }));
}

TEST_CASE("a node that is set aside counts again when another copy fails") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  nodes.PutOnProbation("n0");
  if (GENERATE(false, true)) {
    nodes.cluster.Crash("n1");
  } else {
    nodes.site("n1").faults.sync_hangs = true;
  }
  nodes.cluster.Advance(absl::Seconds(1));
  CHECK(nodes.TakesWrites(absl::Seconds(10)));
  // No healthy primary has stood still meanwhile.
  CHECK(nodes.site("n2").notices.find("may lose the shard") == std::string::npos);
  CHECK(nodes.CheckHistories() == kFine);
}

TEST_CASE("a node that stays slow is replaced, and one that recovers in time is not") {
  GreyNodes nodes(4, absl::Seconds(20), absl::Seconds(15));
  const int64_t held = nodes.Holds("n0", /*in_sync=*/false);
  nodes.PutOnProbation("n0");
  // The probation of one node timeout then lasts beyond `replace_after`.
  nodes.cluster.Advance(absl::Seconds(10));
  const bool recovers = GENERATE(false, true);
  if (recovers) nodes.SetSync("n0", 1);
  const bool replaced =
      nodes.Within(absl::Seconds(40), [&] { return nodes.Holds("n0", /*in_sync=*/false) < held; });
  CHECK(replaced != recovers);
}

TEST_CASE("a shard whose last copy is on a slow node gets further ones") {
  GreyNodes nodes(5);
  nodes.PutOnProbation("n4");
  const std::vector<Name> others = nodes.Neighbours("n4");
  REQUIRE(others.size() == 2);
  nodes.service(others[0]).PauseCluster(true);
  nodes.cluster.Advance(absl::Seconds(2));
  for (const Name& name : others) {
    nodes.cluster.Crash(name);
    nodes.cluster.Advance(absl::Seconds(5));
  }
  REQUIRE(nodes.OnProbation() == std::set<Name>{"n4"});
  nodes.service("n4").PauseCluster(false);
  CHECK(nodes.TakesWrites(absl::Seconds(12)));
}

TEST_CASE("a shard that has lost too many copies gets another without a node timeout") {
  GreyNodes nodes(5, absl::Minutes(5), absl::Seconds(15));
  for (const Name& name : nodes.Neighbours("n4")) nodes.cluster.Crash(name);
  nodes.cluster.Advance(absl::Milliseconds(200));
  CHECK(nodes.TakesWrites(absl::Seconds(4)));
}

TEST_CASE("the primaries of busy shards are spread, shown, and come to rest") {
  GreyNodes nodes(3);
  nodes.asks = false;
  std::vector<SlotId> hot;
  for (const placement::Shard& shard : nodes.Shards()) {
    if (shard.primary == nodes.cluster.IdOf("n0"))
      hot.push_back(shard.slots.Ranges().front().first);
  }
  REQUIRE(hot.size() == 2);
  const auto leader = [&](SlotId slot) {
    for (const placement::Shard& shard : nodes.Shards()) {
      if (shard.slots.Contains(slot)) return nodes.MachineOf(shard.primary);
    }
    return Name();
  };
  const auto read = [&](int seconds) {
    for (int left = 10 * seconds; left > 0; --left) {
      for (size_t i = 0; i < 20; ++i)
        nodes.service(leader(hot[i % 2])).Read(hot[i % 2], kCount, Safety::kSafe, [](const auto&) {
        });
      nodes.cluster.Advance(absl::Milliseconds(100));
    }
  };
  read(20);
  CHECK(leader(hot[0]) != leader(hot[1]));
  const int steps = nodes.steps;
  read(40);
  CHECK(nodes.steps == steps);
  CHECK(nodes.Leads("n0") == 2);
  for (const ServiceReport::Shard& shard : nodes.service(leader(hot[0])).Report().shards) {
    if (!shard.placed.slots.Contains(hot[0])) continue;
    CHECK((shard.requests_per_second >= 95 && shard.requests_per_second <= 105));
    CHECK(shard.mean_latency > absl::ZeroDuration());
  }
}

TEST_CASE("a load that rises at all shards alike moves no primary") {
  GreyNodes nodes(3);
  // The windows of a node's measurements begin when the node gets its primaries.
  nodes.Restart("n2");
  REQUIRE(nodes.Settle() == kFine);
  nodes.asks = false;
  nodes.cluster.Advance(absl::Seconds(15 + GENERATE(0, 2, 4)));
  const int steps = nodes.steps;
  for (int left = 400; left > 0; --left) {
    for (const placement::Shard& shard : nodes.Shards()) {
      for (int i = 0; i < 10; ++i) {
        nodes.service(nodes.MachineOf(shard.primary))
            .Read(shard.slots.Ranges().front().first, kCount, Safety::kSafe, [](const auto&) {});
      }
    }
    nodes.cluster.Advance(absl::Milliseconds(100));
  }
  CHECK(nodes.steps == steps);
}

TEST_CASE("loads count when they have stopped changing, or else after half a minute") {
  metadata::SettledLoads loads;
  const auto settled = [&](int second, uint64_t load) {
    std::vector<placement::Shard> shards(1);
    shards[0].load = load;
    loads.Settle(shards, Instant{absl::Seconds(second)});
    return shards[0].load;
  };
  CHECK(settled(0, 0) == 0);
  CHECK(settled(1, 100) == 100);
  CHECK(settled(10, 100) == 100);
  CHECK(settled(11, 200) == 100);
  CHECK(settled(17, 200) == 100);
  CHECK(settled(18, 200) == 200);
  for (int second = 20; second < 50; ++second) CHECK(settled(second, 300 + second) == 200);
  CHECK(settled(50, 349) == 349);
}

TEST_CASE("copies that are all slow stay in sync, however short the node timeout is") {
  GreyNodes nodes(3);
  const int answered = nodes.answered;
  int stalls = 0;
  nodes.cluster.AddRecordSink([&](const Name& /*name*/, const RecordEvent& event) {
    if (absl::StrContains(event.text, "makes no progress")) ++stalls;
  });
  for (const Name& name : nodes.Running()) nodes.SetSync(name, 600);
  for (int left = 200; left > 0; --left) {
    nodes.cluster.Advance(absl::Milliseconds(50));
    for (const Name& name : nodes.Running()) REQUIRE(nodes.Holds(name, /*in_sync=*/true) == 6);
  }
  CHECK(nodes.answered > answered + 100);
  // A handover waits for the open writes, which take as long.
  nodes.service("n0").YieldPrimaries(true);
  CHECK(nodes.Within(absl::Seconds(10), [&] { return nodes.Leads("n0") == 0; }));
  CHECK(stalls == 0);
}

}  // namespace
}  // namespace clusterkit::deployment_test
