// An example for each rule of docs/placement.md.

#include "controller/placement/plan.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "clusterkit/random.h"
#include "controller/test_placement.h"
#include "support/catch.h"

namespace clusterkit::placement::paper {
namespace {

using Kind = Finding::Kind;
using Numbers = std::vector<int>;
using Lines = std::vector<std::string>;

// Twelve shards on the first three nodes.
PaperCluster Founded(const std::string& zones, uint64_t bytes = 80 * kMiB) {
  PaperCluster cluster;
  cluster.Join(zones);
  for (size_t i = 0; i < 12; ++i) cluster.Found({i % 3, (i + 1) % 3, (i + 2) % 3}, bytes);
  return cluster;
}

// One shard, which is never split.
PaperCluster Single(const std::string& zones, const std::vector<size_t>& holders) {
  PaperCluster cluster;
  cluster.policy.shards_per_node = 0;
  cluster.Join(zones);
  cluster.Found(holders);
  return cluster;
}

Numbers PerNode(const PaperCluster& cluster, int (PaperCluster::*count)(size_t) const) {
  Numbers numbers;
  for (size_t i = 0; i < cluster.nodes.size(); ++i) numbers.push_back((cluster.*count)(i));
  return numbers;
}
Numbers Copies(const PaperCluster& cluster) { return PerNode(cluster, &PaperCluster::CopiesOn); }
Numbers Primaries(const PaperCluster& cluster) {
  return PerNode(cluster, &PaperCluster::PrimariesOn);
}

// "+3" adds a copy on node 3, "-3" removes it, ">3" hands over to it.
std::string Brief(const std::vector<Step>& steps) {
  std::string text;
  for (const Step& step : steps) {
    if (!text.empty()) text += " ";
    if (const auto* add = std::get_if<AddCopy>(&step.action)) {
      text.append("+").append(std::to_string(NumberOf(add->node)));
    } else if (const auto* remove = std::get_if<RemoveCopy>(&step.action)) {
      text.append("-").append(std::to_string(NumberOf(remove->node)));
    } else if (const auto* handover = std::get_if<HandOver>(&step.action)) {
      text.append(">").append(std::to_string(NumberOf(handover->node)));
    } else {
      text += "split";
    }
  }
  return text;
}

bool OnlyHandovers(const std::vector<Step>& steps) {
  return std::ranges::all_of(
      steps, [](const Step& step) { return std::holds_alternative<HandOver>(step.action); });
}

Lines Said(const PaperCluster& cluster) {
  Lines lines;
  for (const Finding& finding : cluster.Ask().findings) lines.push_back(Describe(finding));
  return lines;
}

TEST_CASE("placement leaves an even cluster alone") {
  CHECK(Founded("abc").Ask() == Plan{.bytes_per_second_per_move = 64 * kMiB});
  CHECK(PaperCluster().Ask().steps.empty());
}

TEST_CASE("placement puts copies into different zones, and else on different hosts") {
  PaperCluster zones = Single("aabbc", {0, 1, 2});
  CHECK(Said(zones) == Lines{"copies of shard 00000000 share a host or a zone: they move when a "
                             "node elsewhere has room"});
  CHECK(Brief(zones.Settle()) == "+4 -1");
  CHECK(Said(zones).empty());

  PaperCluster hosts = Single(GENERATE("aaaaa", "....."), {0, 1, 2});
  hosts.nodes[0].host = hosts.nodes[1].host = hosts.nodes[3].host = "x";
  CHECK(Brief(hosts.Settle()) == "+4 -1");
}

TEST_CASE("placement moves a copy off a full disk, to a node where it fits") {
  PaperCluster cluster = Single(".....", {0, 1, 2});
  cluster.shards[0].bytes = 100 * kMiB;
  cluster.nodes[1].free_bytes = 0;
  cluster.nodes[3].free_bytes = 150 * kMiB;
  CHECK(Brief(cluster.Settle()) == "+4 -1");
}

TEST_CASE("placement keeps a leaving copy whose replacement waits for another one to arrive") {
  PaperCluster cluster = Single("....", {0, 1, 2});
  cluster.Found({0, 1, 2});
  for (Shard& shard : cluster.shards) shard.bytes = 300 * kMiB;
  cluster.nodes[2].leaving = true;
  cluster.nodes[3].free_bytes = 1000 * kMiB;
  CHECK(Brief(cluster.Ask().steps).find('-') == std::string::npos);
  CHECK(Brief(cluster.Ask().steps).starts_with("+3"));
}

TEST_CASE("placement takes two spellings of a zone for one zone") {
  CHECK(Brief(Single("aAbbc", {0, 1, 2}).Settle()) == "+4 -1");
}

TEST_CASE("placement keeps a copy in a small zone, however full its node is") {
  PaperCluster cluster = Founded("abcaabb");
  cluster.policy.shards_per_node = 0;
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers{4, 4, 12, 4, 4, 4, 4});
}

TEST_CASE("placement removes an old copy only when the new one is in sync") {
  PaperCluster cluster = Single("abcc", {2, 0, 1});
  cluster.nodes[2].leaving = true;
  cluster.Begin(cluster.Ask().steps.at(0));
  CHECK(cluster.Ask().steps.empty());
  CHECK(cluster.Ask().moves == 1);
  cluster.End(cluster.shards[0]);
  cluster.SetOnline(1, false, absl::Seconds(1));
  CHECK(cluster.Ask().steps.empty());
  cluster.SetOnline(1, true, absl::Minutes(1));
  CHECK(Brief(cluster.Settle()) == ">0 -2");
}

TEST_CASE("placement goes from three to six to four nodes with little more than the least moves") {
  PaperCluster cluster = Founded("...", GENERATE(1U, 80U) * kMiB);
  const uint64_t bytes = cluster.shards[0].bytes;
  cluster.Join("...");
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers{6, 6, 6, 6, 6, 6});
  CHECK(Primaries(cluster) == Numbers{2, 2, 2, 2, 2, 2});
  CHECK(cluster.moved == 18 * bytes);
  cluster.nodes[4].leaving = cluster.nodes[5].leaving = true;
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers{9, 9, 9, 9, 0, 0});
  CHECK(Primaries(cluster) == Numbers{3, 3, 3, 3, 0, 0});
  CHECK(cluster.moved <= 32 * bytes);
}

TEST_CASE("placement moves no more when the steps take uneven times") {
  const uint64_t seed = GENERATE(range(0U, 20U));
  INFO("seed " << seed);
  Rng rng(seed);
  PaperCluster cluster = Founded("......");
  cluster.policy.max_moves_per_node = 1 + static_cast<int>(seed % 2);
  for (int round = 0; round < 100; ++round) {
    for (const Step& step : cluster.Ask().steps) cluster.Begin(step);
    cluster.End(cluster.shards[rng.Below(12)]);
  }
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers(6, 6));
  CHECK(cluster.moved <= 19 * cluster.shards[0].bytes);
}

TEST_CASE("placement waits for the best move instead of making a lesser one") {
  PaperCluster cluster;
  cluster.policy = {.copies = 1, .min_copies = 1, .max_moves_per_node = 1};
  cluster.Join("....");
  for (size_t i = 0; i < 16; ++i) cluster.Found({i < 12 ? 0U : 1U}, kMiB);
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers(4, 4));
  CHECK(cluster.moved == 8 * kMiB);
}

TEST_CASE("placement shares out copies and primaries by weight") {
  PaperCluster cluster = Founded(".....");
  cluster.nodes[4].weight = 200;
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers{6, 6, 6, 6, 12});
  CHECK(Primaries(cluster) == Numbers{2, 2, 2, 2, 4});
}

TEST_CASE("placement counts large shards by their bytes") {
  PaperCluster cluster;
  cluster.policy = {.copies = 1, .min_copies = 1};
  cluster.Join("..");
  for (const uint64_t size : {400U, 100U, 100U, 100U, 100U}) cluster.Found({0}, size * kMiB);
  cluster.Settle();
  CHECK(cluster.BytesOn(0) == cluster.BytesOn(1));
}

TEST_CASE("placement evens out primaries by a chain of handovers") {
  PaperCluster cluster;
  cluster.policy = {.copies = 2, .shards_per_node = 0};
  cluster.Join("...", 3);
  cluster.nodes[0].capacity = 2;
  cluster.nodes[2].capacity = 1;
  cluster.Found({0, 1});
  cluster.Found({0, 1});
  cluster.Found({1, 2});
  CHECK(Brief(cluster.Ask().steps) == ">2 >1");
  cluster.policy.max_handovers = 1;
  CHECK(cluster.Ask().steps.empty());
}

TEST_CASE("placement moves nothing for small changes of bytes") {
  PaperCluster cluster = Founded(GENERATE("....", ".....", "......", "........"));
  cluster.Settle();
  const std::vector<Shard> settled = cluster.shards;
  Rng rng(1);
  for (int round = 0; round < 50; ++round) {
    for (size_t i = 0; i < settled.size(); ++i)
      cluster.shards[i].bytes = settled[i].bytes * (980 + rng.Below(41)) / 1000;
    REQUIRE(cluster.Ask().steps.empty());
  }
}

TEST_CASE("placement tolerates a small difference, even if a move could lessen it") {
  PaperCluster cluster;
  cluster.policy = {.copies = 1, .min_copies = 1};
  cluster.Join("..");
  for (size_t i = 0; i < 42; ++i) cluster.Found({i < 22 ? 0U : 1U});
  CHECK(cluster.Ask().steps.empty());
}

TEST_CASE("placement moves only primaries in a rolling restart") {
  PaperCluster cluster = Founded("abcabc");
  cluster.Settle();
  for (size_t node = 0; node < 6; ++node) {
    cluster.SetOnline(node, false, absl::Seconds(299));
    CHECK(OnlyHandovers(cluster.Settle()));
    cluster.SetOnline(node, true, absl::Seconds(14));
    CHECK(OnlyHandovers(cluster.Settle()));
    CHECK(cluster.PrimariesOn(node) == 0);
    CHECK(cluster.Ask().ask_again_after == absl::Seconds(1));
    cluster.SetOnline(node, true, absl::Seconds(15));
    CHECK(OnlyHandovers(cluster.Settle()));
    CHECK(Primaries(cluster) == Numbers{2, 2, 2, 2, 2, 2});
  }
}

TEST_CASE("placement replaces a node that has been away for replace_after") {
  PaperCluster cluster = Single("....", {0, 1, 2});
  cluster.SetOnline(2, false, absl::Seconds(299));
  CHECK(cluster.Ask().steps.empty());
  CHECK(cluster.Ask().ask_again_after == absl::Seconds(1));
  CHECK(Said(cluster) ==
        Lines{"waiting for node 00020000: copies are replaced after an absence of 5m"});
  cluster.SetOnline(2, false, absl::Seconds(300));
  CHECK(Describe(cluster.Ask().steps.at(0)) ==
        "shard 00000000: copy 0 bytes to node 00030000 in place of 00020000, because a node is "
        "gone");
  CHECK(Brief(cluster.Settle()) == "+3 -2");
}

TEST_CASE("placement replaces no node if replace_after is infinite") {
  PaperCluster cluster = Single("....", {0, 1, 2});
  cluster.policy.replace_after = absl::InfiniteDuration();
  cluster.SetOnline(2, false, absl::InfiniteDuration());
  CHECK(cluster.Ask().steps.empty());
}

TEST_CASE("placement gives a shard below min_copies a copy after a node timeout") {
  PaperCluster cluster = Single("abca", {0, 1, 2});
  cluster.SetOnline(1, false, absl::Seconds(20));
  cluster.SetOnline(2, false, absl::Seconds(14));
  CHECK(cluster.Ask().steps.empty());
  CHECK(cluster.Ask().findings.at(0).kind == Kind::kBelowMinCopies);
  cluster.SetOnline(2, false, absl::Seconds(15));
  CHECK(cluster.Ask().steps.at(0).reason == Reason::kBelowMinCopies);
  CHECK(Brief(cluster.Settle()) == "+3");

  // The copies in the other zones have stayed, and it is the stopgap that goes.
  cluster.SetOnline(1, true, absl::Minutes(1));
  CHECK(cluster.Settle().empty());
  cluster.SetOnline(2, true, absl::Minutes(1));
  CHECK(Brief(cluster.Settle()) == "-3");
}

TEST_CASE("placement neither removes nor balances anything because of a stopgap") {
  PaperCluster cluster = Founded("......");
  cluster.policy.min_copies = 3;
  cluster.Settle();
  cluster.SetOnline(5, false, absl::Minutes(1));
  for (const Step& step : cluster.Settle())
    CHECK((step.reason == Reason::kBelowMinCopies || OnlyHandovers({step})));
  CHECK(cluster.CopiesOn(5) == 6);
  for (const Shard& shard : cluster.shards) CHECK(cluster.Living(shard) == 3);
}

TEST_CASE("placement waits with a repair for a zone that is briefly away") {
  PaperCluster cluster = Single("abcca", {0, 1, 2});
  cluster.SetOnline(2, false, absl::Hours(1));
  cluster.SetOnline(3, false, absl::Minutes(4));
  CHECK(cluster.Settle().empty());
  cluster.SetOnline(3, false, absl::Minutes(5));
  CHECK(Brief(cluster.Settle()) == "+4 -2");
  cluster.SetOnline(3, true, absl::Minutes(1));
  CHECK(Brief(cluster.Settle()) == "+3 -4");
}

TEST_CASE("placement keeps the copy of a node that is gone if nothing can replace it") {
  PaperCluster cluster = Single("...", {0, 1, 2});
  cluster.SetOnline(2, false, absl::Hours(1));
  CHECK(cluster.Settle().empty());
  CHECK(Said(cluster) == Lines{"too few nodes have room for 3 copies of shard 00000000: add a "
                               "node, or ask for fewer copies"});
}

TEST_CASE("placement does not touch a shard without a living copy") {
  PaperCluster cluster = Single("......", {0, 1, 2});
  for (size_t node = 0; node < 3; ++node) cluster.SetOnline(node, false, absl::Hours(1));
  CHECK(cluster.Settle().empty());
  CHECK(Said(cluster) == Lines{"no copy of shard 00000000 is online and in sync: bring one back"});
}

TEST_CASE("placement lets nodes leave down to min_copies, and refuses the next") {
  PaperCluster cluster = Founded("...");
  cluster.nodes[2].leaving = true;
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers{12, 12, 0});
  cluster.nodes[1].leaving = true;
  CHECK(cluster.Settle().empty());
  CHECK(Said(cluster).at(0) ==
        "node 00010000 cannot leave, as fewer than 2 copies of shards 00000000, 00010000, 00020000 "
        "and 9 more would be left: add a node first, or lower min_copies");
  cluster.Join(".");
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers{12, 0, 0, 12});
}

TEST_CASE("placement refuses a leave for which there is room only in part") {
  PaperCluster cluster = Founded("....");
  cluster.policy.min_copies = 3;
  cluster.nodes[2].leaving = true;
  cluster.nodes[3].capacity = 11;
  CHECK(cluster.Ask().findings.at(0).nodes == std::vector{Numbered(2)});
  CHECK(cluster.Settle().empty());
  cluster.nodes[3].capacity = 12;
  cluster.Settle();
  CHECK(Copies(cluster) == Numbers{12, 12, 0, 12});
}

TEST_CASE("placement gives a witness nothing") {
  PaperCluster cluster = Single("abc", {0, 1});
  cluster.nodes[2].witness = true;
  CHECK(cluster.Settle().empty());
}

TEST_CASE("placement splits the largest shard until there are two for each node") {
  PaperCluster cluster = Founded("......");
  cluster.Settle();
  cluster.shards[5].bytes += kMiB;
  cluster.Join(".");
  const Step step = cluster.Ask().steps.at(0);
  CHECK(step.shard == cluster.shards[5].id);
  CHECK(std::get<Split>(step.action).slots == std::vector<SlotRange>{{{5632}, {6143}}});
  CHECK(Describe(step).starts_with("shard 00050000: move 512 slots to the new shard "));
  cluster.Settle();
  CHECK(cluster.shards.size() == 14);
  CHECK(Primaries(cluster) == Numbers(7, 2));
}

TEST_CASE("placement does not split a single slot") {
  PaperCluster cluster = Single("...", {0, 1, 2});
  cluster.policy.shards_per_node = 2;
  cluster.shards[0].slots = SlotSet::Of({{0}, {2}});
  cluster.Settle();
  CHECK(cluster.shards.size() == 3);
}

TEST_CASE("placement repairs before it balances, and the weakest shard first") {
  PaperCluster cluster = Founded("......");
  cluster.policy.max_moves = 1;
  cluster.shards[3].copies.resize(2);
  cluster.shards[7].copies.resize(1);
  std::vector<Step> steps = cluster.Settle();
  std::erase_if(steps, [](const Step& step) { return step.bytes == 0; });
  CHECK(steps.at(0).shard == cluster.shards[7].id);
  CHECK(steps.at(1).reason == Reason::kMissingCopy);
  CHECK(steps.at(2).reason == Reason::kMissingCopy);
  CHECK(steps.at(3).reason == Reason::kBalance);
}

TEST_CASE("with capacity 1, placement sends spares and surplus replicas where copies are missing") {
  PaperCluster cluster;
  cluster.Join("......", 1);
  cluster.Found({0, 1, 2, 3});
  cluster.Found({4});
  CHECK(Brief(cluster.Settle()) == "+5 -1 +1");
}

TEST_CASE("with capacity 1, placement makes a shard of a full group of spares") {
  PaperCluster cluster;
  cluster.Join("abcab", 1);
  cluster.Found({0, 1, 2});
  cluster.Join("a", 1);
  CHECK(cluster.Settle().empty());

  // A spare is held back for a node that may not return.
  cluster.nodes[5].zone = "c";
  cluster.Join("abc", 1);
  cluster.Found({6, 7, 8});
  cluster.SetOnline(8, false, absl::Seconds(1));
  CHECK(cluster.Settle().empty());
  cluster.SetOnline(8, true, absl::Minutes(1));
  CHECK(Brief(cluster.Settle()) == "split");
  CHECK(Copies(cluster) == Numbers(9, 1));
}

TEST_CASE("placement begins few moves at a time, and divides the rate among them") {
  PaperCluster cluster = Founded("......");
  cluster.policy.max_moves = 2;
  const Plan plan = cluster.Ask();
  CHECK(plan.moves == 2);
  CHECK(plan.bytes_per_second_per_move == 32 * kMiB);
  for (const Step& step : plan.steps) cluster.Begin(step);
  CHECK(cluster.Ask().steps.empty());

  cluster = Founded("....");
  cluster.policy.bytes_per_second = 0;
  CHECK(Brief(cluster.Ask().steps) == "+3 +3");
  CHECK(cluster.Ask().bytes_per_second_per_move == 0);
}

TEST_CASE("paused placement begins nothing, and a dry run tells what it would do") {
  PaperCluster cluster = Founded(GENERATE("......", "........"));
  cluster.SetOnline(0, false, absl::Minutes(GENERATE(0, 10)));
  cluster.policy.paused = true;
  CHECK(cluster.Ask().steps.empty());
  CHECK(cluster.Ask().findings.back().kind == Kind::kPaused);
  const absl::StatusOr<Forecast> forecast = PlanToRest(cluster, cluster.policy);
  REQUIRE(forecast.ok());
  cluster.policy.paused = false;
  CHECK(forecast->steps == cluster.Settle());
  CHECK(forecast->bytes == cluster.moved);
  CHECK(forecast->findings == cluster.Ask().findings);
}

TEST_CASE("a dry run of placement assumes a failover, and sums up in a line") {
  PaperCluster cluster = Single("....", {0, 1, 2});
  CHECK(Describe(*PlanToRest(cluster, cluster.policy)) == "no step is to be taken");
  cluster.shards[0].bytes = 650 * kMiB;
  cluster.nodes[0].online = false;
  CHECK(cluster.Ask().steps.empty());
  CHECK(Describe(*PlanToRest(cluster, cluster.policy)) == "2 steps move 650 MiB in at least 10s");
}

TEST_CASE("primaries come to rest under any loads, and no handover is left that would help") {
  Rng rng(GENERATE(range(0, 30)));
  PaperCluster cluster = Founded("abcabc");
  cluster.Settle();
  for (Shard& shard : cluster.shards) shard.load = rng.Chance(500) ? 0 : rng.Below(5000);
  cluster.Settle();
  const auto load_of = [&](const NodeId& node) {
    uint64_t load = 0;
    for (const Shard& shard : cluster.shards) {
      if (shard.primary == node && shard.load >= kBusyLoad) load += shard.load;
    }
    return load;
  };
  for (const Shard& shard : cluster.shards) {
    if (shard.load < kBusyLoad) continue;
    for (const Copy& copy : shard.copies) {
      const uint64_t other = load_of(copy.node);
      CHECK(load_of(shard.primary) <= std::max(other * 6 / 5, other + shard.load * 3 / 2) + 1);
    }
  }
  cluster.shards[0].load = kMaxLoad + 1;
  CHECK(
      absl::IsInvalidArgument(NextSteps({cluster.nodes, cluster.shards}, cluster.policy).status()));
}

}  // namespace
}  // namespace clusterkit::placement::paper
