// What placement makes of input that is wrong, or at its limits.

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "clusterkit/random.h"
#include "controller/placement/plan.h"
#include "controller/test_placement.h"
#include "support/catch.h"

namespace clusterkit::placement::paper {
namespace {

PaperCluster Valid() {
  PaperCluster cluster;
  cluster.Join("....");
  cluster.Found({0, 1, 2});
  return cluster;
}

void CheckRefused(const PaperCluster& cluster, const std::string& words) {
  const absl::Status status = NextSteps(cluster, cluster.policy).status();
  INFO(words << " in " << status);
  CHECK(absl::IsInvalidArgument(status));
  CHECK(std::string(status.message()).find(words) != std::string::npos);
  CHECK(PlanToRest(cluster, cluster.policy).status() == status);
}

TEST_CASE("placement refuses a policy that is out of range, and names the way out") {
  const auto refused = [](const Policy& policy, const std::string& words) {
    PaperCluster cluster = Valid();
    cluster.policy = policy;
    CheckRefused(cluster, words);
  };
  refused({.copies = 0}, "copies is 0: choose 1 to 16");
  refused({.copies = kMaxCopies + 1}, "copies is 17: choose 1 to 16");
  refused({.min_copies = 0}, "min_copies is 0: choose 1 to copies");
  refused({.min_copies = 4}, "min_copies is 4: choose 1 to copies, which is 3");
  refused({.replace_after = absl::Seconds(14)}, "14s: choose at least node_timeout");
  refused({.node_timeout = absl::ZeroDuration()}, "node_timeout is 0: choose a positive time");
  refused({.shards_per_node = -1}, "shards_per_node is -1");
  refused({.max_moves = 0}, "max_moves is 0: choose at least 1, or set paused");
  refused({.max_moves_per_node = 0}, "max_moves_per_node is 0");
  refused({.max_handovers = 0}, "max_handovers is 0");
}

TEST_CASE("placement refuses a node that is out of range or listed twice") {
  const auto refused = [](const Member& node, const std::string& words) {
    PaperCluster cluster = Valid();
    cluster.nodes.push_back(node);
    CheckRefused(cluster, node.id.ToHex() + words);
  };
  refused({.id = Numbered(9), .weight = 0}, " has weight 0: choose 1 to 10000");
  refused({.id = Numbered(9), .weight = kMaxWeight + 1}, " has weight 10001");
  refused({.id = Numbered(9), .capacity = 0}, " has capacity 0");
  refused({.id = Numbered(9), .since = absl::Seconds(-1)}, " has since -1s");
  refused({.id = Numbered(1)}, " is listed twice");
}

TEST_CASE("placement refuses a shard that contradicts itself or the layout") {
  const auto refused = [](void (*spoil)(Shard&), const std::string& words) {
    PaperCluster cluster = Valid();
    cluster.Found({1, 2});
    spoil(cluster.shards[1]);
    CheckRefused(cluster, words);
  };
  refused([](Shard& s) { s.id = ShardId(); }, "is listed twice");
  refused([](Shard& s) { s.bytes = kMaxShardBytes + 1; }, "bytes: report at most");
  refused([](Shard& s) { s.copies.push_back({Numbered(9)}); }, "which is not listed");
  refused([](Shard& s) { s.copies.push_back({Numbered(2)}); }, "two copies on node");
  refused([](Shard& s) { s.copies.clear(); }, "but no copy in sync there");
  refused([](Shard& s) { s.copies[0].state = State::kFilling; }, "but no copy in sync there");
  refused([](Shard& s) { s.successor = Numbered(0); }, "end the handover");
  refused([](Shard& s) { s.split_from = s.id; }, "no other listed shard");
  refused([](Shard& s) { s.split_from = Numbered<ShardId>(9); }, "no other listed shard");
}

TEST_CASE("placement takes the most nodes, and not one more") {
  PaperCluster cluster = Valid();
  cluster.Join(std::string(kMaxNodes - 4, '.'));
  CHECK(!cluster.Ask().steps.empty());
  cluster.Join(".");
  CheckRefused(cluster, "16385 nodes: list at most 16384");
}

TEST_CASE("placement takes the most shards of the greatest size, and not one more") {
  PaperCluster cluster;
  cluster.policy = {.copies = 1, .min_copies = 1, .max_moves_per_node = 1};
  cluster.policy.shards_per_node = std::numeric_limits<int>::max();
  cluster.Join("..", std::numeric_limits<int>::max());
  cluster.nodes[0].weight = 1;
  cluster.nodes[1].weight = kMaxWeight;
  cluster.shards.reserve(kMaxShards + 1);
  cluster.Found({0}, kMaxShardBytes);
  cluster.shards.resize(kMaxShards, cluster.shards[0]);
  for (size_t i = 0; i < kMaxShards; ++i) cluster.shards[i].id = Numbered<ShardId>(i);
  CHECK(cluster.Ask().steps.at(0).reason == Reason::kBalance);
  cluster.Found({0});
  CheckRefused(cluster, "16385 shards: list at most 16384");
}

TEST_CASE("placement takes the most copies of a shard, and neither takes nor adds one more") {
  PaperCluster cluster;
  cluster.policy = {.copies = kMaxCopies, .shards_per_node = 0};
  cluster.Join(std::string(kMaxListedCopies + 1, '.'));
  std::vector<size_t> holders;
  while (holders.size() < kMaxListedCopies) holders.push_back(holders.size());
  cluster.Found(holders);
  CHECK(cluster.Ask().steps.at(0).reason == Reason::kSurplus);
  for (size_t i = 1; i < kMaxListedCopies; ++i) cluster.nodes[i].online = false;
  CHECK(cluster.Ask().steps.empty());
  cluster.shards[0].copies.push_back({Numbered(kMaxListedCopies)});
  CheckRefused(cluster, "65 copies: list at most 64");
}

// Valid, but no history need lead to it.
PaperCluster Arbitrary(Rng& rng) {
  const auto up_to = [&](uint64_t most) { return 1 + static_cast<int>(rng.Below(most)); };
  PaperCluster cluster;
  cluster.policy.copies = up_to(5);
  cluster.policy.min_copies = up_to(static_cast<uint64_t>(cluster.policy.copies));
  cluster.policy.max_handovers = up_to(3);
  for (int i = up_to(9); i > 0; --i) {
    cluster.Join(std::string(1, ".abc"[rng.Below(4)]), up_to(10));
    Member& node = cluster.nodes.back();
    node.host = std::string(rng.Below(3), 'h');
    node.weight = rng.Chance(200) ? up_to(kMaxWeight) : up_to(3);
    node.online = rng.Chance(800);
    node.since = absl::Seconds(rng.Below(2) * rng.Below(600));
    node.leaving = rng.Chance(200);
    node.witness = rng.Chance(50);
  }
  const size_t nodes = cluster.nodes.size();
  for (int i = up_to(8); i > 0; --i) {
    cluster.Found({rng.Below(nodes)}, kMaxShardBytes >> rng.Below(30));
    Shard& shard = cluster.shards.back();
    for (size_t node = 0; node < nodes; ++node) {
      if (Holds(shard, node) || rng.Chance(600)) continue;
      shard.copies.push_back({Numbered(node), static_cast<State>(rng.Below(3))});
    }
    if (rng.Chance(200)) shard.slots = SlotSet();
    if (rng.Chance(300)) shard.outgoing = Numbered(rng.Below(12));
    if (rng.Chance(200)) shard.successor = shard.copies.back().node;
    if (cluster.shards.size() > 1 && rng.Chance(200)) shard.split_from = ShardId();
  }
  return cluster;
}

TEST_CASE("placement finds a way to rest from any valid layout") {
  for (uint64_t seed = 0; seed < 500; ++seed) {
    INFO("seed " << seed);
    Rng rng(seed);
    const PaperCluster cluster = Arbitrary(rng);
    REQUIRE(NextSteps(cluster, cluster.policy).ok());
    REQUIRE(PlanToRest(cluster, cluster.policy).ok());
  }
}

}  // namespace
}  // namespace clusterkit::placement::paper
