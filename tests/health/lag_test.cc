// Which copies are late, which nodes are reported, and for which replicas writes stop waiting.

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "health/exclusions.h"
#include "health/lag_meter.h"
#include "health/running_clock.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::health {
namespace {

using absl::Milliseconds;
using metadata::LagReport;
using metadata::test::Node;

struct Scored {
  void Pass(absl::Duration time) {
    for (const Instant end = now + time; now < end;) {
      const absl::Duration step = std::min(end - now, absl::Seconds(1));
      scores.Tick(step, now = now + step);
    }
  }
  // An entry waits for the node, which is one of the nodes 1 to 3, or of 1, 4 and 5.
  void Stall(uint8_t node, absl::Duration length, bool excused = false) {
    const Instant since = std::exchange(now, now + length);
    scores.OnOverdue(Node(node), since, false, now);
    if (excused) scores.Excuse(Node(node), now);
    scores.OnOverdue(Node(node), since, false, now);  // In another shard.
    scores.Tick(length, now);
    scores.OnArrivedLate(Node(node), length, std::vector{Node(1), Node(node ^ 1U)}, now);
    scores.OnArrivedInTime(Node(node), now);
  }
  LagReport ReportOf(uint8_t node) const {
    const std::vector<LagReport> report = scores.Report();
    const auto found = std::ranges::find(report, Node(node), &LagReport::node);
    return found == report.end() ? LagReport() : *found;
  }
  bool IsSlow(uint8_t node) const { return ReportOf(node).level >= LagReport::kTooMuch; }
  // Returns for how long the node has to be late all the time until it counts as slow.
  absl::Duration TimeToFind(uint8_t node) {
    const Instant began = now;
    while (!IsSlow(node) && now - began < absl::Minutes(5)) Stall(node, Milliseconds(300));
    return now - began;
  }
  // Nodes 2 and 3 each stand still for 100 to 600 ms about once in `gap`, and nodes 4 and 5 a tenth
  // as often. Returns whether any node has counted as slow.
  bool Hiccup(absl::Duration gap, absl::Duration length) {
    bool slow = false;
    for (const Instant end = now + length; now < end;) {
      Pass(rng.Between({}, gap));
      const auto node = static_cast<uint8_t>((rng.Chance(100) ? 4 : 2) + rng.Below(2));
      Stall(node, rng.Between(Milliseconds(100), Milliseconds(600)));
      slow = slow || IsSlow(node);
    }
    return slow;
  }
  // This process is node 1.
  void PutOnProbation(uint8_t node) {
    scores.OnProbations({{Node(node), 1, absl::Seconds(1)}}, Node(1));
  }

  const Options options = {};
  LagScores scores{options, Milliseconds(25)};
  Instant now;
  Rng rng{1};
};

// Each 10 ms brings an entry, which copy n confirms `millis[n]` later. Returns who is reported.
std::vector<int> LateCopies(const std::vector<int>& millis, bool backlogged = false, int step = 10,
                            int min_copies = 2) {
  Scored f;
  LagMeter meter;
  RunningClock clock(f.now);
  std::vector<LagMeter::Copy> copies(millis.size());
  for (int at = 0; at < 20'000; at += step) {
    f.now = Instant() + Milliseconds(at);
    f.scores.Tick(clock.Tick(f.now), f.now);
    for (size_t n = 0; n < millis.size(); ++n)
      copies[n] = {Node(n + 1), static_cast<uint64_t>(1 + std::max(at - millis[n], 0) / 10)};
    meter.Advance({copies, min_copies, static_cast<uint64_t>(1 + at / 10), backlogged, f.now,
                   clock.ResumedAt(f.now)},
                  f.scores);
  }
  std::vector<int> late;
  for (int n = 0; n < std::ssize(millis); ++n) {
    const bool distrusted = Judge(f.scores.EvidenceOn(Node(n + 1), f.now)) != Condition::kHealthy;
    CHECK(distrusted == f.IsSlow(n + 1));
    if (distrusted) late.push_back(n);
  }
  return late;
}

TEST_CASE("the queue of another primary shows overload, unless that primary is late itself") {
  Scored process;
  const bool late = GENERATE(false, true);
  process.Stall(2, Milliseconds(late ? 100 : 0));
  for (int step = 0; step < 20; ++step) {
    process.Stall(2, Milliseconds(late ? 100 : 0));
    process.Pass(Milliseconds(late ? 50 : 150));
    process.scores.OnQueueMovedAt(Node(2), process.now);
  }
  CHECK(process.scores.overloaded() == !late);
  CHECK(process.IsSlow(2) == late);
  process.Pass(kOverloadEnds);
  CHECK_FALSE(process.scores.overloaded());
}

TEST_CASE("the piles behind a node's pauses do not prolong an overload") {
  Scored process;
  const auto work_off = [&](uint64_t pile) {
    process.scores.OnQueueMoved(process.now);
    process.scores.OnPending(pile, process.now);
    process.Pass(Milliseconds(2000));
  };
  work_off(kPendingBytesOfOverload - 1);
  CHECK_FALSE(process.scores.overloaded());
  work_off(kPendingBytesOfOverload);
  CHECK(process.scores.overloaded());
  for (int pauses = 0; pauses < 6; ++pauses) {
    process.Stall(2, Milliseconds(400));
    work_off(kPendingBytesOfOverload);
  }
  CHECK_FALSE(process.scores.overloaded());
  CHECK(process.IsSlow(2));
}

TEST_CASE("a flood of large writes is overload at once, even if it reached another node first") {
  Scored process;
  const bool faulty = GENERATE(false, true);  // A node that was slow before wins no patience.
  if (faulty) process.TimeToFind(2);
  process.scores.OnBurst(process.now);
  process.Pass(Milliseconds(100));
  process.scores.OnQueueMoved(process.now);
  process.scores.OnPending(kPendingBytesOfOverload, process.now);
  process.Pass(Milliseconds(1200));
  CHECK(process.scores.overloaded() == !faulty);
}

TEST_CASE("nodes that are late in turn, as on a saturated machine, are not kept out of sync") {
  Scored f;
  int suspicions = 0;
  for (int stalls = 0; stalls < 1000; ++stalls) {
    const auto node = static_cast<uint8_t>(2 + f.rng.Below(2));
    f.Stall(node, f.rng.Between(Milliseconds(50), Milliseconds(300)));
    suspicions += f.scores.EvidenceOn(Node(node), f.now).suspected ? 1 : 0;
  }
  CHECK(suspicions < 50);  // The noise is not known at first.
  REQUIRE(f.TimeToFind(2) < absl::Minutes(1));
  CHECK(f.scores.EvidenceOn(Node(2), f.now).suspected);
}

TEST_CASE("a copy is late only beside others that are far quicker") {
  CHECK(LateCopies({10, 10, 70}) == std::vector{2});
  CHECK(LateCopies({300, 10, 10}) == std::vector{0});
  CHECK(LateCopies({10, 10, 50}).empty());
  CHECK(LateCopies({10, 300, 300}).empty());
  CHECK(LateCopies({200, 250, 750}).empty());
  CHECK(LateCopies({10, 10, 10, 300, 300}) == std::vector{3, 4});
  CHECK(LateCopies({10, 10, 10, 300, 340}) == std::vector{3, 4});
  CHECK(LateCopies({10, 300}, /*backlogged=*/false, /*step=*/10, /*min_copies=*/1).empty());
}

TEST_CASE("the burst of another node is forgotten within a stall timeout") {
  Overload overload;
  overload.OnBurst(Instant());
  CHECK(overload.Lasts(Instant() + kLongestTick));
  CHECK_FALSE(overload.Lasts(Instant() + Options().StallTimeout()));
}

TEST_CASE("neither a backlog nor a pause of the primary makes a copy late") {
  CHECK(LateCopies({10, 10, 300}, /*backlogged=*/true).empty());
  CHECK(LateCopies({10, 10, 1500}, /*backlogged=*/false, /*step=*/200).empty());
}

TEST_CASE("a replica that has hung up on one shard is not distrusted in the others") {
  Scored f;
  LagMeter meter;
  const std::vector<LagMeter::Copy> copies = {{Node(1), 9}, {Node(2), 9}, {Node(3), 0}};
  for (int tick = 0; tick < 20; ++tick) {
    f.Pass(Milliseconds(50));
    meter.Advance({.copies = copies, .end = 9, .now = f.now}, f.scores);
  }
  CHECK(Judge(f.scores.EvidenceOn(Node(3), f.now)) == Condition::kHealthy);
}

TEST_CASE("one standstill of any length proves nothing, and a second one soon after it does") {
  Scored f;
  f.Stall(2, absl::Seconds(30));
  CHECK_FALSE(f.IsSlow(2));
  CHECK(Judge(f.scores.EvidenceOn(Node(2), f.now)) == Condition::kUnproven);
  f.Pass(absl::Seconds(5));
  CHECK(Judge(f.scores.EvidenceOn(Node(2), f.now)) == Condition::kHealthy);
  f.Stall(2, Milliseconds(400));
  CHECK(f.IsSlow(2));
  CHECK(f.ReportOf(2).wait == Milliseconds(400));
  f.Pass(absl::Seconds(6));
  CHECK(f.scores.Report().empty());
}

TEST_CASE("hiccups that cost less than a fifth of the time never add up") {
  Scored f;
  for (int i = 0; i < 1000; ++i) {
    f.Stall(2, Milliseconds(190));
    f.Pass(absl::Seconds(1));
    REQUIRE(f.scores.Report().empty());
  }
}

TEST_CASE("hiccups that peers have had alike prove nothing, and hide a slow node only briefly") {
  const auto [gap, seconds] = GENERATE(std::pair(5, 30), std::pair(30, 8), std::pair(120, 4));
  Scored f;
  f.Hiccup(absl::Seconds(gap), absl::Minutes(10));
  CHECK_FALSE(f.Hiccup(absl::Seconds(gap), absl::Hours(12)));
  f.Pass(absl::Minutes(2));  // Without writes.
  CHECK_FALSE(f.Hiccup(absl::Seconds(gap), absl::Minutes(10)));
  CHECK(f.TimeToFind(2) <= absl::Seconds(seconds));
}

TEST_CASE("nodes that are late in turn all the time are not slow") {
  Scored f;
  for (int i = 0; i < 1000; ++i) {
    for (const uint8_t node : {2, 2, 3, 3}) {
      f.Stall(node, Milliseconds(200));
      f.scores.OnOverdue(Node(node), f.now, false, f.now);
      REQUIRE_FALSE(f.IsSlow(node));
    }
  }
}

TEST_CASE("among peers with hiccups, a node on probation is reported while it is slow") {
  Scored f;
  f.Hiccup(absl::Seconds(5), absl::Minutes(10));
  f.TimeToFind(2);
  f.PutOnProbation(2);
  for (int i = 0; i < 4000; ++i) {
    f.Stall(2, Milliseconds(300));
    REQUIRE(f.ReportOf(2).level == LagReport::kTooMuch / 2);
  }
  f.Hiccup(absl::Seconds(5), absl::Minutes(2));
  for (int i = 0; i < 20; ++i) {
    f.Hiccup(absl::Seconds(5), absl::Seconds(3));
    CHECK(f.ReportOf(2).level < LagReport::kTooMuch / 3);  // Which lets the node return.
  }
}

TEST_CASE("a node whose only peer is slow and on probation is not reported") {
  Scored f;
  SECTION("the peer was found slow before the verdict") {
    f.TimeToFind(3);
    f.PutOnProbation(3);
  }
  SECTION("the peer is found slow after the verdict, which clears the node") {
    f.PutOnProbation(3);
    f.TimeToFind(2);
    f.Stall(2, Milliseconds(300));
    f.Stall(3, Milliseconds(300));
    f.Stall(3, Milliseconds(300));
    f.Stall(3, Milliseconds(300));
  }
  SECTION("the peer is this process") { f.PutOnProbation(1); }
  for (int i = 0; i < 10; ++i) f.Stall(2, Milliseconds(300));
  CHECK(f.ReportOf(2).level == 0);
}

TEST_CASE("a node on probation that this process finds punctual is a measure for its peer") {
  Scored f;
  SECTION("this is the first probation") {}
  SECTION("the node was slow in an earlier probation") {
    f.TimeToFind(3);
    f.PutOnProbation(3);
    f.Pass(absl::Minutes(1));
    f.scores.OnProbations({}, Node(1));
  }
  f.PutOnProbation(3);
  CHECK(f.TimeToFind(2) <= Milliseconds(600));
}

TEST_CASE("a node that was slow does not hide the next one") {
  Scored f;
  for (int i = 0; i < 200; ++i) {
    if (i == 100) f.PutOnProbation(2);
    f.Stall(2, Milliseconds(300));
  }
  f.scores.OnProbations({}, Node(1));
  CHECK(f.TimeToFind(3) <= Milliseconds(600));
}

TEST_CASE("a standstill for which a call of the state machine is to blame does not count") {
  Scored f;
  for (int i = 0; i < 10; ++i) f.Stall(2, Milliseconds(400), /*excused=*/true);
  CHECK(f.scores.Report().empty());
}

TEST_CASE("the worst piece of evidence decides a node's condition") {
  Evidence evidence;
  CHECK(Judge(evidence) == Condition::kHealthy);
  evidence.suspected = true;
  CHECK(Judge(evidence) == Condition::kUnproven);
  evidence.overdue = true;
  CHECK(Judge(evidence) == Condition::kLate);
  evidence.probation = absl::ZeroDuration();
  CHECK(Judge(evidence) == Condition::kFar);
  evidence.probation = Milliseconds(1);
  CHECK(Judge(evidence) == Condition::kSlow);
  evidence.stalled = true;
  CHECK(Judge(evidence) == Condition::kStalled);
  evidence.silent = true;
  CHECK(Judge(evidence) == Condition::kAway);
  evidence.failed = true;
  CHECK(Judge(evidence) == Condition::kFailed);
}

TEST_CASE("the worst replicas are excluded first, and only those that the shard can spare") {
  std::vector<Follower> followers = {{Node(2), Condition::kSlow, "a"},
                                     {Node(3), Condition::kLate, "b"}};
  Redundancy needs{.zone = "a"};
  std::vector<NodeId> expected = {Node(2)};
  SECTION("a slow node goes before one that is late once") {}
  SECTION("a slow node stands in for one that stands still") {
    followers[1].condition = Condition::kStalled;
    expected = {Node(3)};
  }
  SECTION("a slow node stands in for one without a link") {
    followers[1].linked = false;
    expected = {Node(3)};
  }
  SECTION("lateness costs no second copy") { needs = {.min_copies = 1}; }
  SECTION("distance costs no second zone, but a fault does") {
    followers[0].condition = Condition::kHealthy;
    followers[1].condition = GENERATE(Condition::kFar, Condition::kSlow);
    needs.min_zones = GENERATE(1, 2);
    const bool goes = followers[1].condition == Condition::kSlow && needs.min_zones == 1;
    expected.assign(goes ? 1 : 0, Node(3));
  }
  CHECK(ChooseExclusions(followers, needs) == expected);
}

}  // namespace
}  // namespace clusterkit::health
