// The controller's search for two primaries between which a split can go on.

#include "controller/failover/stalled_splits.h"

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "controller/failover/leaderless_shards.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

constexpr uint8_t kSource = 16, kTarget = 32;

// Nodes 1 to 3 host the source and nodes 2 to 4 the target, which begin at nodes 1 and 4.
struct StalledSplit {
  explicit StalledSplit(const std::vector<uint8_t>& source_set = {1, 2, 3})
      : sets{{kSource, source_set}, {kTarget, {2, 3, 4}}} {
    version = After(TwoShards(), [](Proposal& proposal) {
      proposal.Assign({{Shard(kSource), Slots(0, 199), {Node(1), Node(2), Node(3)}}});
      proposal.Split(Shard(kSource),
                     {Shard(kTarget), Slots(100, 199), {Node(4), Node(2), Node(3)}});
    });
    Elect(kSource, {ElectRequest::Cause::kOwnPlace, Node(1), 1, 1, {}});
    Elect(kTarget, {ElectRequest::Cause::kOwnPlace, Node(4), 4, 4, {}});
  }
  uint8_t PrimaryOf(uint8_t shard) const { return ShardOf(version, shard).primary.bytes.back(); }

  void Elect(uint8_t shard, const ElectRequest& request) {
    version = After(version, [&](Proposal& proposal) {
      proposal.Elect(Shard(shard), request);
      ShardDescriptor& descriptor = *proposal.Edit().Find(Shard(shard));
      descriptor.in_sync = {descriptor.term, 1, {}};
      for (const uint8_t n : sets.at(shard)) descriptor.in_sync.members.push_back({Node(n), n});
    });
  }
  void HandOverTo(const NodeId& replica) {
    handovers.push_back(now);
    uint8_t node = replica.bytes.back();
    if (node == unreachable) node = PrimaryOf(kTarget);
    const auto cause = node == PrimaryOf(kTarget) ? ElectRequest::Cause::kOwnPlace
                                                  : ElectRequest::Cause::kPrimaryFailed;
    Elect(kTarget, {cause, Node(node), node, node, ShardOf(version, kTarget).term});
  }
  void Report() {
    for (uint8_t n = 1; n <= 4; ++n) {
      auto host = std::make_shared<HostReport>();
      host->yields = n == yielding;
      for (const uint8_t shard : {kSource, kTarget}) {
        ReplicaReport& replica =
            host->replicas.emplace_back(ReplicaReport{Shard(shard), n, /*synced=*/true});
        replica.progress_term =
            shard == kTarget && target_serves ? ShardOf(version, shard).term : Epoch();
        if (shard == kSource)
          replica.awaits_target = blames_in.value_or(ShardOf(version, shard).term);
      }
      reports[Node(n)] = ReportOf(n);
      reports[Node(n)].hosting = host;
      reports[Node(n)].unheard = n == relayed;
    }
  }
  // Returns the pairs of nodes that have led the source and the target together.
  std::set<std::pair<int, int>> Run(absl::Duration length) {
    const auto heard = [this](const NodeId& node) { return &reports.at(node); };
    std::set<std::pair<int, int>> pairs;
    for (const Instant end = now + length; now < end; now = now + absl::Milliseconds(100)) {
      Report();
      pairs.emplace(PrimaryOf(kSource), PrimaryOf(kTarget));
      vacancies.Tidy(*version.content, now);
      splits.Tidy(*version.content);
      if (const auto next = splits.Judge(*version.content, ShardOf(version, kSource), heard, now))
        HandOverTo(*next);
      const auto elect =
          vacancies.Judge(*version.content, ShardOf(version, kSource), false, heard, now).elect;
      if (elect) Elect(kSource, *elect);
    }
    return pairs;
  }

  const std::map<uint8_t, std::vector<uint8_t>> sets;
  std::optional<Epoch> blames_in;  // The term in which the source blames the target. Empty: each.
  bool target_serves = true;
  uint8_t yielding = 0, unreachable = 0, relayed = 0;
  std::vector<Instant> handovers;

  Version version;
  std::map<NodeId, metadata::Report> reports;
  const Options options;
  health::BackOffs back_offs{options};
  LeaderlessShards vacancies{options, back_offs};
  StalledSplits splits{options};
  Instant now;
};

TEST_CASE("a stalled split tries each in-sync copy of the source with each of the target") {
  const auto set =
      GENERATE(std::vector<uint8_t>{1}, std::vector<uint8_t>{1, 2}, std::vector<uint8_t>{1, 2, 3});
  StalledSplit f(set);
  f.relayed = 3;
  CHECK(f.Run(absl::Minutes(2)).size() == 3 * set.size());
}

TEST_CASE("the target of a split keeps its primary until each copy of the source has had a term") {
  StalledSplit f;
  CHECK(f.Run(absl::Milliseconds(1400)).size() == 2);
  CHECK(f.handovers.empty());
  f.Run(absl::Milliseconds(400));
  CHECK(f.handovers.size() == 1);
}

TEST_CASE("the target of a split hands over ever more slowly, until it claims a slot") {
  StalledSplit f({1});
  f.Run(absl::Seconds(1 + 2 + 4 + 8 + 16 + 32 + 60 + 1));
  REQUIRE(f.handovers.size() == 7);
  CHECK(f.handovers[1] - f.handovers[0] < absl::Seconds(3));
  CHECK(f.handovers[6] - f.handovers[5] > absl::Seconds(59));
  f.version =
      After(f.version, [](Proposal& proposal) { proposal.Claim(Shard(kTarget), Slots(100, 100)); });
  f.Run(absl::Milliseconds(1200));
  CHECK(f.handovers.size() == 8);
}

TEST_CASE("the target of a split does not hand over for a stall of another kind") {
  StalledSplit f;
  SECTION("the source has trouble of its own") { f.blames_in = Epoch(); }
  SECTION("the source's later primaries repeat the report of its first") {
    f.blames_in = ShardOf(f.version, kSource).term;
  }
  SECTION("the target is about to be failed over") { f.target_serves = false; }
  f.Run(absl::Minutes(1));
  CHECK(f.handovers.empty());
}

TEST_CASE("the target of a split passes over a copy that yields, or whose handover fails") {
  StalledSplit f({1});
  const uint8_t unfit = GENERATE(2, 3);
  (GENERATE(true, false) ? f.yielding : f.unreachable) = unfit;
  CHECK(f.Run(absl::Minutes(1)) == std::set<std::pair<int, int>>{{1, 4}, {1, 5 - unfit}});
}

}  // namespace
}  // namespace clusterkit::metadata::test
