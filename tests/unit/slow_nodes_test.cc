// The evidence against a slow node, and the controller's verdict.

#include "engine/hosted/slow_nodes.h"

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
    holdups.OnLate(Node(2), since, now);
    holdups.OnLate(Node(2), since, now);  // In another shard.
    holdups.OnProgress(Node(2), now);
    now = now + then;
  }
  uint64_t Level() {
    const std::vector<Holdup> report = holdups.Report(now);
    return report.empty() ? 0 : report.front().level;
  }

  Holdups holdups{absl::Milliseconds(100)};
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

TEST_CASE("a standstill for which a call of the state machine is to blame does not count") {
  Accounts accounts;
  for (int i = 0; i < 10; ++i) {
    const Instant since = std::exchange(accounts.now, accounts.now + absl::Milliseconds(400));
    accounts.holdups.OnLate(Node(2), since, accounts.now);
    accounts.holdups.Excuse(Node(2), accounts.now);
    accounts.holdups.OnLate(Node(2), since, accounts.now);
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
  CHECK(verdicts.Wait() == std::vector{Node(two ? 1 : 2)});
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
  REQUIRE(verdicts.Wait().size() == 1);
  const VersionPtr next = Add(*verdicts.version.content, Subtract(older, *older.content), nullptr);
  REQUIRE(next != nullptr);
  CHECK(!next->content->IsSetAside(Node(2)));
}

}  // namespace
}  // namespace clusterkit::record::test
