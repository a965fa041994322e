// The controller's verdict on slow and far nodes.

#include "controller/probations.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "health/thresholds.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

struct Verdicts {
  void Say(uint8_t node, const std::map<uint8_t, uint64_t>& levels, int wait_ms = 300) {
    auto host = std::make_shared<HostReport>();
    for (const auto& [other, level] : levels)
      host->lag_reports.push_back({Node(other), level, absl::Milliseconds(wait_ms)});
    reports[Node(node)].hosting = host;
  }
  // Returns the nodes that are set aside after that time.
  std::vector<NodeId> Wait(absl::Duration time = absl::Seconds(1)) {
    const auto heard = [this](const NodeId& host) {
      Report& report = reports[host];
      if (report.hosting == nullptr) report.hosting = std::make_shared<HostReport>();
      return host == down ? nullptr : &report;
    };
    for (const Instant end = now + time; now < end; now = now + step) {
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
  health::Probations slow{options};
  Version version = TwoShards();
  std::map<NodeId, Report> reports;
  NodeId down;
  Instant now;
  absl::Duration step = absl::Seconds(1);  // Between two looks of the controller.
};

TEST_CASE("the node that a primary reports is set aside, unless that primary reports two") {
  Verdicts verdicts;
  verdicts.Say(1, {{2, LagReport::kTooMuch - 1}});
  verdicts.Say(3, {{2, LagReport::kTooMuch - 1}});
  CHECK(verdicts.Wait().empty());
  verdicts.Say(3, {});
  const bool two = GENERATE(false, true);
  verdicts.Say(
      1, {{2, LagReport::kTooMuch}, {3, two ? LagReport::kTooMuch : 1}, {77, LagReport::kTooMuch}});
  CHECK(verdicts.Wait(absl::Seconds(two ? 1 : 4)) == std::vector{Node(two ? 1 : 2)});
}

TEST_CASE("evidence from one link waits for three seconds, in which other links may overturn it") {
  Verdicts verdicts;
  verdicts.Say(1, {{2, LagReport::kTooMuch}});
  verdicts.Say(2, {{1, LagReport::kTooMuch / 2}});
  verdicts.Say(3, {{2, LagReport::kTooMuch - 1}});  // Below the limit, it is no second link.
  CHECK(verdicts.Wait(absl::Seconds(3)).empty());
  verdicts.Say(3, {});
  SECTION("no other link is slow") { CHECK(verdicts.Wait() == std::vector{Node(2)}); }
  SECTION("the sender is late elsewhere") {
    verdicts.Say(3, {{1, LagReport::kTooMuch / 2}});
    CHECK(verdicts.Wait() == std::vector{Node(1)});
  }
  SECTION("evidence that drains between standstills does not begin the wait again") {
    verdicts.Say(1, {{2, LagReport::kTooMuch - 1}});
    CHECK(verdicts.Wait().empty());
    verdicts.Say(1, {{2, LagReport::kTooMuch}});
    CHECK(verdicts.Wait() == std::vector{Node(2)});
  }
  SECTION("another link has a wait of its own") {
    verdicts.Say(2, {});
    verdicts.Say(3, {{4, LagReport::kTooMuch + 1}});
    CHECK(verdicts.Wait(absl::Seconds(3)).empty());
    CHECK(verdicts.Wait() == std::vector{Node(4)});
  }
  SECTION("a link that reaches its limit again within half a minute does not wait again") {
    verdicts.Say(1, {});
    verdicts.Say(2, {});
    CHECK(verdicts.Wait(absl::Seconds(20)).empty());
    verdicts.Say(1, {{2, LagReport::kTooMuch}});
    CHECK(verdicts.Wait() == std::vector{Node(2)});
  }
  SECTION("a verdict makes the evidence against other nodes wait again") {
    verdicts.Say(1, {});
    verdicts.Say(2, {});
    verdicts.Say(4, {{4, LagReport::kTooMuch}});
    REQUIRE(verdicts.Wait() == std::vector{Node(4)});
    verdicts.Say(4, {});
    REQUIRE(verdicts.Wait(verdicts.options.node_timeout + absl::Seconds(2)).empty());
    verdicts.Say(1, {{2, LagReport::kTooMuch}});
    CHECK(verdicts.Wait(absl::Seconds(3)).empty());
    CHECK(verdicts.Wait() == std::vector{Node(2)});
  }
  SECTION("the wait begins again when all evidence is long gone, or under a new controller") {
    if (GENERATE(false, true)) {
      verdicts.slow.Restart();
    } else {
      verdicts.Say(1, {});
      verdicts.Say(2, {});
      verdicts.Wait(health::kHabitWithin);
      verdicts.Say(1, {{2, LagReport::kTooMuch}});
    }
    CHECK(verdicts.Wait(absl::Seconds(3)).empty());
    CHECK(verdicts.Wait() == std::vector{Node(2)});
  }
}

TEST_CASE("a link that touches its limit for moments gets a verdict only at the fourth") {
  Verdicts verdicts;
  verdicts.step = absl::Milliseconds(100);
  const auto touch = [&](int then_quiet_seconds) {
    verdicts.Say(1, {{2, LagReport::kTooMuch}});
    std::vector<NodeId> aside = verdicts.Wait(absl::Milliseconds(900));
    verdicts.Say(1, {{2, LagReport::kTooMuch / 2}});
    verdicts.Wait(absl::Seconds(then_quiet_seconds));
    return aside;
  };
  CHECK(touch(3).empty());
  CHECK(touch(25).empty());
  SECTION("each comes within half a minute of the one before") {
    CHECK(touch(25).empty());
    CHECK(touch(0) == std::vector{Node(2)});
  }
  SECTION("half a minute below the limit begins the count again") {
    CHECK(touch(30).empty());
    CHECK(touch(0).empty());
  }
}

TEST_CASE("a node that two primaries report, or that reports its own disk, is set aside at once") {
  Verdicts verdicts;
  const uint8_t sender = GENERATE(1, 2);
  verdicts.Say(sender, {{2, LagReport::kTooMuch}});
  if (sender == 1) verdicts.Say(3, {{2, LagReport::kTooMuch}});
  CHECK(verdicts.Wait() == std::vector{Node(2)});
}

TEST_CASE("fewer than half of the nodes are set aside") {
  Verdicts verdicts;
  const size_t members = verdicts.version.content->members.size();
  for (uint8_t n = 1; n <= static_cast<uint8_t>(members); ++n)
    verdicts.Say(n, {{n, LagReport::kTooMuch}});
  CHECK(verdicts.Wait(absl::Seconds(10)).size() == (members - 1) / 2);
}

TEST_CASE("a node returns at once if its only accuser is found slow") {
  Verdicts verdicts;
  verdicts.Say(1, {{2, LagReport::kTooMuch}});
  REQUIRE(verdicts.Wait(absl::Seconds(4)) == std::vector{Node(2)});
  uint8_t aside = 1;
  SECTION("the accuser goes on accusing") {}
  SECTION("a new controller knows of no accuser") {
    verdicts.Say(1, {});
    verdicts.slow.Restart();
  }
  SECTION("another primary has found the node slow meanwhile") {
    verdicts.Say(4, {{2, LagReport::kTooMuch / 2}});
    verdicts.Wait();
    verdicts.Say(4, {});
    aside = 2;
  }
  verdicts.Say(3, {{1, LagReport::kTooMuch}});
  CHECK(verdicts.Wait(absl::Seconds(4)) == std::vector{Node(aside)});
}

TEST_CASE("a node stays set aside if another node than its accuser is found slow") {
  Verdicts verdicts;
  verdicts.Say(1, {{2, LagReport::kTooMuch}});
  REQUIRE(verdicts.Wait(absl::Seconds(4)) == std::vector{Node(2)});
  verdicts.Say(1, {{3, LagReport::kTooMuch}});
  CHECK(verdicts.Wait(absl::Seconds(5)) == std::vector{Node(2)});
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
    verdicts.Say(1, {{2, LagReport::kTooMuch}});
    REQUIRE(verdicts.Wait(20 * timeout).size() == 1);
    verdicts.Say(1, {});
    CHECK(verdicts.Wait(timeouts * timeout - absl::Seconds(1)).size() == 1);
    CHECK(verdicts.Wait(absl::Seconds(2)).empty());
  }
}

TEST_CASE("a node that restarts more often than its probation lasts still returns") {
  Verdicts verdicts;
  verdicts.Say(2, {{2, LagReport::kTooMuch}});
  REQUIRE(verdicts.Wait().size() == 1);
  verdicts.Say(2, {});
  const absl::Duration uptime = verdicts.options.node_timeout * 2 / 3;
  verdicts.Wait(uptime);
  verdicts.down = Node(2);
  CHECK(verdicts.Wait(absl::Minutes(1)).size() == 1);
  CHECK_FALSE(verdicts.slow.Recovers(Node(2)));
  verdicts.down = {};
  CHECK(verdicts.Wait(uptime).empty());
}

TEST_CASE("a node is far only while its distance explains the waits of all primaries") {
  Verdicts verdicts;
  verdicts.Say(1, {{2, LagReport::kTooMuch}}, /*wait_ms=*/0);
  REQUIRE(verdicts.Wait(absl::Seconds(4)) == std::vector{Node(2)});
  for (const int wait_ms : {0, 300, 0}) {
    verdicts.Say(3, {{2, LagReport::kTooMuch / 2}}, wait_ms);
    CHECK(verdicts.Wait() == std::vector{Node(2)});
    CHECK(verdicts.version.content->IsFar(Node(2)) == (wait_ms == 0));
  }
}

TEST_CASE("a slow node becomes far only after it has mostly seemed far") {
  Verdicts verdicts;
  const auto is_far_after = [&](absl::Duration time, int wait_ms) {
    for (const uint8_t sender : {1, 3}) verdicts.Say(sender, {{2, LagReport::kTooMuch}}, wait_ms);
    REQUIRE(verdicts.Wait(time) == std::vector{Node(2)});
    return verdicts.version.content->IsFar(Node(2));
  };
  for (int i = 0; i < 30; ++i) {
    CHECK_FALSE(is_far_after(absl::Seconds(2), 300));
    CHECK_FALSE(is_far_after(absl::Seconds(1), 0));
  }
  if (GENERATE(false, true)) {
    verdicts.now = verdicts.now + absl::Hours(1);  // Another node was the controller meanwhile.
    verdicts.slow.Restart();
  }
  const absl::Duration timeout = verdicts.options.node_timeout;
  CHECK_FALSE(is_far_after(timeout - absl::Seconds(2), 0));
  CHECK(is_far_after(absl::Seconds(3), 0));

  // After a hiccup the node is far again at once, but not after a lasting fault.
  CHECK(is_far_after(10 * timeout, 0));
  CHECK_FALSE(is_far_after(absl::Seconds(3), 300));
  CHECK(is_far_after(absl::Seconds(1), 0));
  CHECK_FALSE(is_far_after(2 * timeout, 300));
  CHECK_FALSE(is_far_after(absl::Seconds(1), 0));
}

TEST_CASE("a difference carries who is set aside, so that a controller that knows none counts") {
  Verdicts verdicts;
  const Version older = verdicts.version;
  verdicts.Say(1, {{2, LagReport::kTooMuch}});
  REQUIRE(verdicts.Wait(absl::Seconds(4)).size() == 1);
  const VersionPtr next = Add(*verdicts.version.content, Subtract(older, *older.content), nullptr);
  REQUIRE(next != nullptr);
  CHECK(!next->content->IsOnProbation(Node(2)));
}

}  // namespace
}  // namespace clusterkit::metadata::test
