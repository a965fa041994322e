// Nodes that get more writes than they can take, which is no fault of theirs.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "metadata/hosting.h"
#include "service/grey_nodes.h"

namespace clusterkit::deployment_test {
namespace {

struct FloodedNodes : GreyNodes {
  explicit FloodedNodes(Setup setup = WithShortLogs()) : GreyNodes(std::move(setup)) {
    asks = false;
    for (const Name& name : Running()) SetSync(name, 40);
  }
  static Setup WithShortLogs() {
    Setup setup = SetupOf(3, absl::Minutes(5), absl::Seconds(15));
    setup.service.max_log_bytes = 2 << 20;  // A shard has about 20 writes on their way.
    return setup;
  }

  // Keeps 100 writes open in each shard, or only one in the shards that `bottleneck` does not lead.
  void Flood(int millis) {
    for (; millis > 0; millis -= 50) {
      for (const placement::Shard& shard : Shards()) {
        const Name primary = MachineOf(shard.primary);
        const auto end = [this, id = shard.id](const Outcome& outcome) {
          --open[id];
          done += outcome.kind == Outcome::Kind::kDone ? 1 : 0;
        };
        const int wanted = bottleneck.value_or(primary) == primary ? 100 : 1;
        for (int room = wanted - open[shard.id]; room > 0; --room) {
          ++open[shard.id];
          service(primary).Write(shard.slots.Ranges().front().first, record, Safety::kSafe, end);
        }
      }
      cluster.Advance(absl::Milliseconds(50));
    }
  }
  // The term of each shard, and the version of its in-sync set.
  std::vector<std::pair<uint64_t, uint64_t>> Versions() {
    std::vector<std::pair<uint64_t, uint64_t>> all;
    for (const metadata::ShardDescriptor& descriptor :
         View("n0")->record()->hosting->version->content->shards)
      all.emplace_back(descriptor.term.value, descriptor.in_sync.version);
    return all;
  }

  std::string record = kCount;
  std::optional<Name> bottleneck;
  std::map<ShardId, int> open;
  int done = 0;
};

TEST_CASE("idle nodes bear with the primary of the only written shard while it takes a burst") {
  GreyNodes nodes(3, absl::Minutes(5), absl::Seconds(15));
  nodes.asks = false;
  nodes.cluster.Advance(absl::Seconds(2));
  const placement::Shard shard = nodes.Shards().front();
  const Name busy = nodes.MachineOf(shard.primary);
  for (int round = 0; round < 15; ++round) {
    for (int write = 0; write < 600; ++write) {
      nodes.service(busy).Write(shard.slots.Ranges().front().first, kCount, Safety::kSafe,
                                [](const Outcome&) {});
    }
    nodes.cluster.Advance(absl::Milliseconds(10));
    nodes.cluster.Pause(busy);
    nodes.cluster.Advance(absl::Milliseconds(150));
    nodes.cluster.Resume(busy);
    REQUIRE(nodes.Holds(busy, /*in_sync=*/true) == 6);
  }
  CHECK(nodes.OnProbation().empty());
}

TEST_CASE("under overload a disk may stand still now and then, but may not hang or stay slow") {
  FloodedNodes nodes;
  nodes.Flood(2500);
  const auto before = nodes.Versions();
  for (int i = 0; i < 2; ++i) {
    nodes.SetSync("n1", 1200);
    nodes.Flood(100);
    nodes.SetSync("n1", 40);
    nodes.Flood(2600);
  }
  CHECK(nodes.Versions() == before);
  CHECK(nodes.OnProbation().empty());
  if (GENERATE(false, true)) {
    nodes.site("n1").faults.sync_hangs = true;
    nodes.Flood(2700);
    // The copy that has left its sets does not enter them again.
    const int by_then = nodes.done;
    nodes.Flood(800);
    CHECK(nodes.done - by_then > 400);
    nodes.Flood(500);
  } else {
    nodes.SetSync("n1", 500);
    for (int i = 0; i < 30 && nodes.Leads("n1") > 0; ++i) nodes.Flood(1000);
    CHECK(nodes.OnProbation() == std::set<Name>{"n1"});
  }
  CHECK(nodes.Leads("n1") == 0);
  CHECK(nodes.Within(absl::Seconds(30), [&] {
    return std::ranges::all_of(nodes.open, [](const auto& entry) { return entry.second == 0; });
  }));
}

TEST_CASE("a disk may stand still at the start of a flood of large writes, but may not hang") {
  FloodedNodes nodes(GreyNodes::SetupOf(3, absl::Minutes(5), absl::Seconds(15)));
  // Each node has 5 MB of open writes. Half of them are queued, and half wait for their commit.
  nodes.record.resize(25000);
  const auto before = nodes.Versions();
  nodes.Flood(200);
  SECTION("the disk stands still") {
    nodes.SetSync("n1", GENERATE(400, 1200));
    nodes.Flood(100);
    nodes.SetSync("n1", 40);
    nodes.Flood(1400);
    CHECK(nodes.done > 0);
    CHECK(nodes.Versions() == before);
  }
  SECTION("the disk hangs") {
    nodes.site("n1").faults.sync_hangs = true;
    nodes.Flood(3000);
    CHECK(nodes.Leads("n1") == 0);
  }
}

TEST_CASE("writes that pile up behind a hung disk win no patience for that disk") {
  Deployed::Setup setup = GreyNodes::SetupOf(3, absl::Minutes(5), absl::Seconds(15));
  setup.service.placement.shards = 12;
  GreyNodes nodes(setup);
  nodes.asks = false;
  for (const Name& name : nodes.Running()) nodes.SetSync(name, 20);
  nodes.cluster.Advance(absl::Seconds(1));
  std::string record = kCount;
  record.resize(64 << 10);
  size_t written = 0;
  // 900 writes arrive each second, whether the earlier ones have ended or not.
  const auto write_for = [&](int millis) {
    for (; millis > 0; millis -= 10) {
      const std::vector<placement::Shard> shards = nodes.Shards();
      for (int i = 0; i < 9; ++i) {
        const placement::Shard& shard = shards[written++ % shards.size()];
        nodes.service(nodes.MachineOf(shard.primary))
            .Write(shard.slots.Ranges().front().first, record, Safety::kSafe,
                   [](const Outcome&) {});
      }
      nodes.cluster.Advance(absl::Milliseconds(10));
    }
  };
  write_for(GENERATE(700, 710, 720, 730, 740));  // The fault meets each phase of a tick.
  REQUIRE(nodes.Leads("n1") == 4);
  nodes.site("n1").faults.sync_hangs = true;
  write_for(1500);
  CHECK(nodes.Leads("n1") == 0);
}

TEST_CASE("a disk that hangs at the start of a flood of small writes gets no patience") {
  FloodedNodes nodes;
  nodes.Flood(200);
  nodes.site("n1").faults.sync_hangs = true;
  nodes.Flood(1500);
  CHECK(nodes.Leads("n1") == 0);
}

TEST_CASE("nodes without a queue of their own bear with the overload of another primary") {
  FloodedNodes nodes;
  nodes.bottleneck = "n0";
  nodes.Flood(2500);
  const auto before = nodes.Versions();
  const Name flushing = GENERATE("n0", "n1");
  for (int i = 0; i < 2; ++i) {
    nodes.SetSync(flushing, 1200);
    nodes.Flood(100);
    nodes.SetSync(flushing, 40);
    nodes.Flood(2600);
  }
  CHECK(nodes.Versions() == before);
  CHECK(nodes.OnProbation().empty());
}

TEST_CASE("the queue of a far primary does not make the other nodes patient") {
  FloodedNodes nodes;
  for (const Name& name : nodes.Running()) nodes.SetSync(name, 1);
  nodes.bottleneck = "n0";
  const absl::Duration latency = absl::Milliseconds(GENERATE(20, 30, 50, 80));
  CAPTURE(latency);
  for (const Name other : {"n1", "n2"}) {
    nodes.cluster.SetFaults("n0", other, {.latency = latency});
    nodes.cluster.SetFaults(other, "n0", {.latency = latency});
  }
  for (int i = 0; i < 100 && nodes.OnProbation().empty(); ++i) nodes.Flood(100);
  CHECK(nodes.OnProbation() == std::set<Name>{"n0"});
}

}  // namespace
}  // namespace clusterkit::deployment_test
