// The evidence against a slow node, and the controller's verdict.

#include "engine/hosted/slow_nodes.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "engine/hosted/holdups.h"
#include "support/catch.h"
#include "unit/test_record.h"

namespace clusterkit::record::test {
namespace {

struct Accounts {
  void Stall(absl::Duration length, absl::Duration then = absl::ZeroDuration()) {
    const Instant since = std::exchange(now, now + length);
    holdups.OnLate(late, copies, since, now);
    holdups.OnLate(late, copies, since, now);  // In another shard.
    holdups.OnProgress(late, now);
    now = now + then;
  }
  uint64_t Level() {
    const std::vector<Holdup> report = holdups.Report(now);
    return report.empty() ? 0 : report.front().level;
  }

  Holdups holdups{absl::Milliseconds(100)};
  NodeId late = Node(2);
  std::vector<NodeId> copies = {Node(1), Node(2), Node(3)};
  Instant now;
};

TEST_CASE("one standstill of any length proves nothing, and a second one soon after it does") {
  Accounts accounts;
  accounts.Stall(absl::Seconds(30), absl::Seconds(5));
  CHECK(accounts.Level() < Holdup::kTooMuch);
  accounts.Stall(absl::Milliseconds(600));
  CHECK(accounts.Level() >= Holdup::kTooMuch);
  accounts.now = accounts.now + absl::Minutes(1);
  CHECK(accounts.Level() == 0);
}

TEST_CASE("hiccups that cost less than a fiftieth of the time never add up") {
  Accounts accounts;
  for (int i = 0; i < 1000; ++i) {
    accounts.Stall(absl::Milliseconds(190), absl::Seconds(10));
    REQUIRE(accounts.Level() == 0);
  }
}

// Node 1 leads a shard with nodes 2 and 3, and one with nodes 4 and 5 that has a tenth of the
// writes. Each replica of the first stands still for 100 to 600 ms about once in `gap`.
struct Noise : Accounts {
  explicit Noise(int gap_seconds) : gap(absl::Seconds(gap_seconds)) { Run(absl::Minutes(10)); }

  // Returns the greatest level of any node. It ends when node `slow`, which stands still all the
  // time, is proven to be slow.
  uint64_t Run(absl::Duration length, uint8_t slow = 0) {
    uint64_t greatest = 0;
    for (const Instant end = now + length; now < end;) {
      const Instant next = now + rng.Between({}, gap);
      while (slow != 0 && now < next) {
        StallAt(slow, absl::Milliseconds(300));
        if (LevelOf(slow) >= Holdup::kTooMuch) return Holdup::kTooMuch;
      }
      while (now < next) {
        now = std::min(now + absl::Seconds(1), next);
        holdups.Report(now);
      }
      const auto node = static_cast<uint8_t>((rng.Chance(100) ? 4 : 2) + rng.Below(2));
      StallAt(node, rng.Between(absl::Milliseconds(100), absl::Milliseconds(600)));
      greatest = std::max(greatest, LevelOf(node));
    }
    return greatest;
  }
  void StallAt(uint8_t node, absl::Duration length) {
    late = Node(node);
    copies = {Node(1), Node(node < 4 ? 2 : 4), Node(node < 4 ? 3 : 5)};
    Stall(length);
  }
  uint64_t LevelOf(uint8_t node) {
    const std::vector<Holdup> report = holdups.Report(now);
    const auto found = std::ranges::find(report, Node(node), &Holdup::node);
    return found == report.end() ? 0 : found->level;
  }

  const absl::Duration gap;
  Rng rng{1};
};

TEST_CASE("hiccups that peers have had alike for some minutes prove nothing") {
  Noise noise(GENERATE(5, 30, 120));
  CHECK(noise.Run(absl::Hours(12)) < Holdup::kTooMuch);
  // Nor do they after a time without writes.
  noise.now = noise.now + absl::Minutes(2);
  CHECK(noise.holdups.Report(noise.now).empty());
  CHECK(noise.Run(absl::Minutes(10)) < Holdup::kTooMuch);
}

TEST_CASE("hiccups of its peers delay the report of a slow node by seconds only") {
  const auto [gap, seconds] = GENERATE(std::pair(5, 30), std::pair(30, 8), std::pair(120, 4));
  Noise noise(gap);
  const Instant began = noise.now;
  noise.Run(absl::Hours(1), /*slow=*/2);
  CHECK(noise.LevelOf(2) >= Holdup::kTooMuch);
  CHECK(noise.now - began <= absl::Seconds(seconds));
}

TEST_CASE("among peers with hiccups, a node that is set aside is reported while it is slow") {
  Noise noise(5);
  noise.Run(absl::Hours(1), /*slow=*/2);
  noise.holdups.OnSetAside({Node(2)});
  for (const int minutes : {0, 20}) {
    noise.Run(absl::Minutes(minutes), /*slow=*/2);
    noise.StallAt(2, absl::Milliseconds(600));
    noise.StallAt(2, absl::Milliseconds(600));
    CHECK(noise.LevelOf(2) == Holdup::kTooMuch / 2);
  }
  noise.Run(absl::Minutes(2));
  for (int i = 0; i < 20; ++i) {
    noise.Run(absl::Seconds(3));
    CHECK(noise.LevelOf(2) == 0);
  }
}

TEST_CASE("a node whose only peer is set aside is not reported") {
  Accounts accounts;
  const bool both = GENERATE(false, true);
  accounts.holdups.OnSetAside(both ? std::vector{Node(2), Node(3)} : std::vector{Node(3)});
  for (int i = 0; i < 10; ++i) accounts.Stall(absl::Milliseconds(300));
  CHECK(accounts.Level() == 0);
}

TEST_CASE("a node that was slow does not hide the next one") {
  Accounts accounts;
  for (int i = 0; i < 100; ++i) accounts.Stall(absl::Milliseconds(300));
  accounts.holdups.OnSetAside({Node(2)});
  for (int i = 0; i < 100; ++i) accounts.Stall(absl::Milliseconds(300));
  accounts.holdups.OnSetAside({});
  accounts.late = Node(3);
  for (int i = 0; i < 4; ++i) accounts.Stall(absl::Milliseconds(300));
  CHECK(accounts.Level() >= Holdup::kTooMuch);
}

TEST_CASE("the longest wait of a node is forgotten with its lost time") {
  Accounts accounts;
  accounts.Stall(absl::Seconds(5), absl::Minutes(2));
  CHECK(accounts.Level() == 0);
  accounts.Stall(absl::Milliseconds(300));
  CHECK(accounts.holdups.Report(accounts.now).at(0).wait == absl::Milliseconds(300));
}

TEST_CASE("a standstill for which a call of the state machine is to blame does not count") {
  Accounts accounts;
  for (int i = 0; i < 10; ++i) {
    const Instant since = std::exchange(accounts.now, accounts.now + absl::Milliseconds(400));
    accounts.holdups.OnLate(Node(2), accounts.copies, since, accounts.now);
    accounts.holdups.Excuse(Node(2), accounts.now);
    accounts.holdups.OnLate(Node(2), accounts.copies, since, accounts.now);
    accounts.holdups.OnProgress(Node(2), accounts.now);
  }
  CHECK(accounts.Level() == 0);
}

struct Verdicts {
  void Say(uint8_t node, const std::map<uint8_t, uint64_t>& levels) {
    auto host = std::make_shared<HostReport>();
    for (const auto& [other, level] : levels)
      host->holdups.push_back({Node(other), level, absl::Milliseconds(300)});
    reports[Node(node)].hosting = host;
  }
  // Returns the nodes that are set aside after that time.
  std::vector<NodeId> Wait(absl::Duration time = absl::Seconds(1)) {
    const auto heard = [this](const NodeId& host) {
      Report& report = reports[host];
      if (report.hosting == nullptr) report.hosting = std::make_shared<HostReport>();
      return &report;
    };
    for (const Instant end = now + time; now < end; now = now + absl::Seconds(1)) {
      Proposal proposal(version);
      slow.Advance(heard, proposal, now);
      if (proposal.changed()) version.content = proposal.Take();
      REQUIRE(IsSound(version));
    }
    std::vector<NodeId> aside;
    for (const SlowNode& node : version.content->slow) {
      if (node.wait) aside.push_back(node.node);
    }
    return aside;
  }

  Options options;
  SlowNodes slow{options};
  Version version = TwoShards();
  std::map<NodeId, Report> reports;
  Instant now;
};

TEST_CASE("the node that a primary reports is set aside, unless that primary reports two") {
  Verdicts verdicts;
  verdicts.Say(1, {{2, Holdup::kTooMuch - 1}});
  verdicts.Say(3, {{2, Holdup::kTooMuch - 1}});
  CHECK(verdicts.Wait().empty());
  verdicts.Say(3, {});
  const bool two = GENERATE(false, true);
  verdicts.Say(1, {{2, Holdup::kTooMuch}, {3, two ? 3 : 1}, {77, Holdup::kTooMuch}});
  CHECK(verdicts.Wait(absl::Seconds(two ? 1 : 3)) == std::vector{Node(two ? 1 : 2)});
}

TEST_CASE("evidence from one link waits for two seconds, in which other links may overturn it") {
  Verdicts verdicts;
  verdicts.Say(1, {{2, Holdup::kTooMuch}});
  verdicts.Say(2, {{1, Holdup::kTooMuch / 2}});
  verdicts.Say(3, {{2, 1}});  // A hiccup is no second link.
  CHECK(verdicts.Wait(absl::Seconds(2)).empty());
  verdicts.Say(3, {});
  SECTION("no other link is slow") { CHECK(verdicts.Wait() == std::vector{Node(2)}); }
  SECTION("the sender is late elsewhere") {
    verdicts.Say(3, {{1, Holdup::kTooMuch / 2}});
    CHECK(verdicts.Wait() == std::vector{Node(1)});
  }
  SECTION("evidence that drains between standstills does not begin the wait again") {
    verdicts.Say(1, {{2, Holdup::kTooMuch - 1}});
    CHECK(verdicts.Wait().empty());
    verdicts.Say(1, {{2, Holdup::kTooMuch}});
    CHECK(verdicts.Wait() == std::vector{Node(2)});
  }
  SECTION("another link has a wait of its own") {
    verdicts.Say(2, {});
    verdicts.Say(3, {{4, Holdup::kTooMuch + 1}});
    CHECK(verdicts.Wait(absl::Seconds(2)).empty());
    CHECK(verdicts.Wait() == std::vector{Node(4)});
  }
  SECTION("the wait begins again when all evidence was gone, or under a new controller") {
    if (GENERATE(false, true)) {
      verdicts.slow.Restart();
    } else {
      verdicts.Say(1, {});
      verdicts.Say(2, {});
      verdicts.Wait();
      verdicts.Say(1, {{2, Holdup::kTooMuch}});
    }
    CHECK(verdicts.Wait(absl::Seconds(2)).empty());
    CHECK(verdicts.Wait() == std::vector{Node(2)});
  }
}

TEST_CASE("a node that two primaries report, or that reports its own disk, is set aside at once") {
  Verdicts verdicts;
  const uint8_t sender = GENERATE(1, 2);
  verdicts.Say(sender, {{2, Holdup::kTooMuch}});
  if (sender == 1) verdicts.Say(3, {{2, Holdup::kTooMuch / 3}});
  CHECK(verdicts.Wait() == std::vector{Node(2)});
}

TEST_CASE("fewer than half of the nodes are set aside") {
  Verdicts verdicts;
  const size_t members = verdicts.version.content->members.size();
  for (uint8_t n = 1; n <= members; ++n) verdicts.Say(n, {{n, Holdup::kTooMuch}});
  CHECK(verdicts.Wait(absl::Seconds(10)).size() == (members - 1) / 2);
}

TEST_CASE("a node returns when it has been well for a time that doubles with each relapse") {
  Verdicts verdicts;
  const absl::Duration timeout = verdicts.options.node_timeout;
  for (const int timeouts : {1, 2, 4, 8, 16, 16, 0, 1}) {
    if (timeouts == 0) {
      verdicts.Wait(65 * timeout);
      CHECK(verdicts.version.content->slow.empty());
      continue;
    }
    verdicts.Say(1, {{2, Holdup::kTooMuch}});
    REQUIRE(verdicts.Wait(20 * timeout).size() == 1);
    verdicts.Say(1, {});
    CHECK(verdicts.Wait(timeouts * timeout - absl::Seconds(1)).size() == 1);
    CHECK(verdicts.Wait(absl::Seconds(2)).empty());
  }
}

TEST_CASE("a difference carries who is set aside, so that a controller that knows none counts") {
  Verdicts verdicts;
  const Version older = verdicts.version;
  verdicts.Say(1, {{2, Holdup::kTooMuch}});
  REQUIRE(verdicts.Wait(absl::Seconds(3)).size() == 1);
  const VersionPtr next = Add(*verdicts.version.content, Subtract(older, *older.content), nullptr);
  REQUIRE(next != nullptr);
  CHECK(!next->content->IsSetAside(Node(2)));
}

}  // namespace
}  // namespace clusterkit::record::test
