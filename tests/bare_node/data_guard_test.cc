// A primary that has lost its data, or has an old copy of it.

#include "bare_node/data_guard.h"

#include <memory>
#include <vector>

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

constexpr Progress kOldCopy{Epoch{}, 100, /*synced=*/true};

// The guard alone. Primary 1 has lost its data, and has the replicas 8 and 9.
struct Fixture {
  Options options = Options::Loopback();
  DataGuard guard{options};
  NodeTable table{Node(1)};
  uint64_t version = 0;
  DataGuard::SafeWrites safe_writes = DataGuard::SafeWrites::kThere;

  Fixture() {
    for (uint8_t n : {8, 9}) {
      KnownNode replica = Node(n);
      replica.role = Role::kReplica;
      replica.primary = TestNode(1);
      table.Add(replica);
    }
    table.EditSlots().Bind(ViewBuilder::SlotsOf(1), TestNode(1));
    guard.OnReport(/*present=*/false);
  }
  static KnownNode Node(uint8_t n) {
    KnownNode node;
    node.id = TestNode(n);
    node.shard = TestShard(1);
    return node;
  }
  void Says(uint8_t replica, uint64_t offset) {
    PeerFacts& facts = table.facts(TestNode(replica));
    facts.heard = true;
    facts.progress_unknown = false;
    facts.progress = {Epoch{}, offset, /*synced=*/true};
  }
  std::shared_ptr<const ClusterView> View() {
    OwnSituation own;
    own.lease = std::make_shared<ServeLease>();
    return table.BuildView(++version, own);
  }
  DataGuard::Decision Advance(absl::Duration t = {}, bool serves = false, bool confirmed = true) {
    return guard.Advance(table, *View(), kOldCopy, {confirmed, serves, safe_writes}, At(t));
  }
};

TEST_CASE("the guard waits for replicas that have not told how much they have") {
  Fixture f;
  f.Says(8, 100);
  CHECK(f.Advance().changed);
  CHECK(f.guard.active());
  SECTION("until they tell") { f.Says(9, 100); }
  SECTION("until they are known to have failed") { f.table.facts(TestNode(9)).failed = true; }
  SECTION("for a limited time") {
    CHECK_FALSE(f.Advance(f.options.ReportValidity() - absl::Milliseconds(1)).changed);
    CHECK(f.Advance(f.options.ReportValidity()).begins_history);
    return;
  }
  CHECK(f.Advance().begins_history);
  CHECK_FALSE(f.guard.active());
}

TEST_CASE("a primary that steps down asks the successors that its host names") {
  Fixture f;
  f.guard.OnReport(/*present=*/true);
  CHECK(f.guard.OnStepDown(std::vector{TestNode(9)}));
  CHECK(f.Advance().ask == std::vector{TestNode(9)});
  CHECK(f.guard.steps_down());
  CHECK_FALSE(f.Advance().silent);
  f.table.Edit(TestNode(9)).health = Health::kPfail;
  CHECK(f.Advance().silent);
  // The request to stand may still be on its way, and only a new epoch makes it void.
  CHECK_FALSE(f.guard.OnStepDown(std::nullopt));
  CHECK_FALSE(f.Advance({}, /*serves=*/false, /*confirmed=*/false).begins_history);
  CHECK_FALSE(f.guard.active());
  CHECK(f.Advance().begins_history);
  CHECK_FALSE(f.Advance().begins_history);
}

TEST_CASE("a node that has lately stepped down lets the other replicas stand first") {
  Fixture f;
  f.guard.OnStepDown(std::vector{TestNode(9)});
  f.Advance();
  // The successor steps down as well, and node 8 could replace it.
  f.guard.OnNewRole();
  f.table.Edit(TestNode(1)).term = Epoch{5};
  f.Says(8, 90);
  Header request;
  request.config_epoch = Epoch{5};
  request.progress = kOldCopy;
  const auto heeds = [&](absl::Duration after = absl::ZeroDuration()) {
    return f.guard.HeedsStandRequest(f.table, *f.View(), kOldCopy, request, At(after));
  };
  SECTION("for one round of each primary") {
    const absl::Duration round = f.options.RoundLength();
    CHECK_FALSE(heeds());
    CHECK(heeds(round));
    request.config_epoch = Epoch{6};
    CHECK_FALSE(heeds(round));
  }
  SECTION("unless that was long ago") { CHECK(heeds(16 * f.options.node_timeout)); }
  SECTION("also if the primary has lost data, and the other replica may be as fresh as this node") {
    request.progress.offset -= 1;
    const bool heard = GENERATE(false, true);
    f.table.facts(TestNode(8)).progress = heard ? kOldCopy : Progress();
    f.table.Edit(TestNode(8)).health = heard ? Health::kOnline : Health::kPfail;
    CHECK_FALSE(heeds());
    CHECK(heeds(f.options.RoundLength()));
  }
  SECTION("unless the primary has lost data, and this node is the freshest") {
    request.progress.offset -= 1;
    CHECK(heeds());
  }
  SECTION("unless the shard has no safe writes") {
    f.table.Edit(TestNode(1)).term = Epoch();
    CHECK(heeds());
  }
  SECTION("unless no other replica can stand") {
    f.table.Edit(TestNode(8)).health = Health::kFail;
    CHECK(heeds());
  }
}

TEST_CASE("the guard asks all replicas that have more, again and again, and names the best") {
  Fixture f;
  f.Says(8, 101);
  f.Says(9, 102);
  const std::vector<NodeId> both{TestNode(8), TestNode(9)};
  CHECK(f.Advance().ask == both);
  CHECK(f.guard.successor() == TestNode(9));
  CHECK(f.Advance(f.options.PingInterval() - absl::Milliseconds(1)).ask.empty());
  CHECK(f.Advance(f.options.PingInterval()).ask == both);
  f.table.Edit(TestNode(9)).no_failover = true;
  f.Advance();
  CHECK(f.guard.successor() == TestNode(8));
}

TEST_CASE("data that the primary has begun to serve is the data, whatever a replica says later") {
  Fixture f;
  f.Says(8, 100);
  f.Says(9, 100);
  CHECK(f.Advance().begins_history);
  const bool serves = GENERATE(false, true);
  CHECK_FALSE(f.Advance({}, serves).begins_history);
  f.Says(9, 101);
  f.Advance();
  CHECK(f.guard.active() != serves);
}

TEST_CASE("a primary that nobody confirms may have been replaced, and does not go on") {
  Fixture f;
  f.options.guard_missing_data = GENERATE(true, false);
  f.Says(8, 100);
  f.Says(9, 100);
  CHECK_FALSE(f.Advance({}, false, /*confirmed=*/false).begins_history);
  CHECK(f.Advance().begins_history);
  CHECK_FALSE(f.Advance().begins_history);
}

TEST_CASE("without the guard a primary goes on at once, whatever its replicas have") {
  Fixture f;
  f.options.guard_missing_data = false;
  f.Says(8, 101);
  CHECK(f.Advance().begins_history);
  CHECK_FALSE(f.guard.active());
}

TEST_CASE("without the guard a primary that lacks safe writes waits all the same") {
  Fixture f;
  f.options.guard_missing_data = false;
  f.safe_writes = DataGuard::SafeWrites::kMissing;
  CHECK_FALSE(f.Advance().begins_history);
  CHECK(f.guard.active());
  REQUIRE(f.guard.Overrule().ok());
  CHECK(f.Advance().begins_history);
}

TEST_CASE("an operator's word for a copy without all safe writes holds until voters accept it") {
  Fixture f;
  f.options.safe_writes = true;
  f.safe_writes = DataGuard::SafeWrites::kMissing;
  f.Advance();
  REQUIRE(f.guard.Overrule().ok());
  f.Advance();
  f.guard.OnReport(/*present=*/true);
  CHECK(f.guard.overruled());
  SECTION("they accept it") { f.guard.OnCopyAccepted(); }
  SECTION("or the data is lost again") { f.guard.OnReport(/*present=*/false); }
  CHECK_FALSE(f.guard.overruled());
}

// The answer of a redis-server does not say whom it takes for the owner.
TEST_CASE("beside redis-servers a primary without its data does not outbid a successor") {
  Fixture f;
  f.options.guard_missing_data = false;
  f.options.redis_peers = GENERATE(false, true);
  CHECK(f.Advance().begins_history == !f.options.redis_peers);
}

// A whole node: primary 1 of three, after a restart with an old copy. Its replica 8 has `theirs`.
CoreWithPeers Restarted(const Progress& theirs) {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1);
  CoreWithPeers primary(nodes, 1);
  Header replica = primary.HeaderOf(8);
  replica.progress = theirs;
  primary.Hear(replica);
  primary.ForgetEvents();
  primary.Report({.progress = kOldCopy});
  CHECK(primary
            .Do([](NodeCore& core, Instant now) {
              core.ReportDataPresent(false, now);
              return absl::OkStatus();
            })
            .ok());
  return primary;
}

TEST_CASE("a primary that goes on with an old copy begins a new history") {
  const CoreWithPeers primary = Restarted(kOldCopy);
  CHECK_FALSE(primary.core().view().data_missing());
  const auto changes = primary.Events<ConfigEpochChanged>();
  REQUIRE(changes.size() == 1);
  CHECK(changes[0].cause == ConfigEpochChanged::Cause::kDataLost);
  CHECK(changes[0].to > Epoch{9});  // The greatest that it knew.
}

TEST_CASE("a primary whose replica has more does not go on, unless an operator says so") {
  CoreWithPeers primary = Restarted({Epoch{}, 101, /*synced=*/true});
  CHECK(primary.core().view().data_missing());
  CHECK(primary.Events<ConfigEpochChanged>().empty());
  primary.Advance(primary.core().options().ServeLease());
  CHECK(primary.core().view().serve_until() <= primary.now());
  REQUIRE(primary.Do([](NodeCore& core, Instant now) { return core.OverruleDataGuard(now); }).ok());
  CHECK_FALSE(primary.core().view().data_missing());
  CHECK(primary.Events<ConfigEpochChanged>().size() == 1);
}

TEST_CASE("a primary without its data waits for a replica that says nothing, but not for ever") {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1);
  CoreWithPeers primary(nodes, 1);
  primary.Silence(8);
  primary.DialIn(8, /*incarnation=*/2);
  primary.Advance(primary.core().options().RoundLength());
  primary.DialIn(8, /*incarnation=*/2);  // It restarted, and has not told what it has.
  const auto lose = [](NodeCore& core, Instant now) {
    core.ReportDataPresent(false, now);
    return absl::OkStatus();
  };
  REQUIRE(primary.Do(lose).ok());
  CHECK(primary.core().view().data_missing());
  primary.Advance(primary.core().options().ReportValidity());
  CHECK_FALSE(primary.core().view().data_missing());
}

}  // namespace
}  // namespace clusterkit
