// What a change of this node's own role means for what it was doing.

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

// Shard 1 has the replica 8.
ViewBuilder OneReplica() {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1);
  return nodes;
}

void Reset(CoreWithPeers& node, ResetMode mode = ResetMode::kSoft) {
  REQUIRE(node.Do([&](NodeCore& core, Instant now) { return core.Reset(mode, now); }).ok());
}

absl::Status TakeOver(NodeCore& core, Instant now) {
  return core.Failover(FailoverMode::kTakeover, now);
}

TEST_CASE("a reset ends a departure, and says so") {
  const auto kind = GENERATE(Departure::kHandOver, Departure::kStop, Departure::kLeave);
  CoreWithPeers node(OneReplica(), 1);
  node.Hear(8);  // A replica with a copy.
  REQUIRE(
      node.Do([&](NodeCore& core, Instant now) { return core.Depart(kind, absl::Seconds(5), now); })
          .ok());
  REQUIRE(node.Events<Departed>().empty());
  Reset(node);
  const auto departed = node.Events<Departed>();
  REQUIRE(departed.size() == 1);
  CHECK(departed[0].kind == kind);
  CHECK(absl::IsCancelled(departed[0].status));
  // Only who was to stop is silent now.
  const bool stopped = node.core().NextDeadline() == Instant::InfiniteFuture();
  CHECK(stopped == (kind == Departure::kStop));
}

TEST_CASE("a reset ends a move of slots, and says so") {
  CoreWithPeers node(OneReplica(), 1);
  REQUIRE(node.Do([](NodeCore& core, Instant now) {
                return core.MoveSlots(ViewBuilder::SlotsOf(1), TestNode(2), now);
              })
              .ok());
  Reset(node);
  const auto ended = node.Events<SlotMoveEnded>();
  REQUIRE(ended.size() == 1);
  CHECK(ended[0].how == SlotMoveEnded::How::kTargetGone);
  CHECK(ended[0].target == TestNode(2));
}

TEST_CASE("a reset ends an introduction, and says so") {
  CoreWithPeers node(OneReplica(), 1);
  const Endpoint nobody{"10.9.9.9", 17000};
  REQUIRE(node.Do([&](NodeCore& core, Instant now) { return core.Meet(nobody, now); }).ok());
  Reset(node);
  CHECK(node.Events<MeetFailed>() == std::vector<MeetFailed>{{nobody}});
}

TEST_CASE("a reset ends a failover by command and its election, and says so") {
  CoreWithPeers replica(OneReplica(), 8);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  REQUIRE(
      replica
          .Do([](NodeCore& core, Instant now) { return core.Failover(FailoverMode::kForce, now); })
          .ok());
  REQUIRE(replica.Events<ElectionStarted>().size() == 1);
  Reset(replica);
  CHECK(replica.Events<ElectionEnded>().size() == 1);
  const auto progress = replica.Events<FailoverProgress>();
  CHECK(progress.back().step == FailoverProgress::Step::kTimedOut);
}

Progress ProgressOf(const CoreWithPeers& node) {
  for (const NodeStatus& entry : node.Status().nodes) {
    if (entry.self) return entry.progress;
  }
  return {};
}

TEST_CASE("the data of a new primary begins a new history") {
  CoreWithPeers replica(OneReplica(), 8);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  REQUIRE(replica.Do(TakeOver).ok());
  CHECK(ProgressOf(replica).history == replica.core().view().self().config_epoch);
}

TEST_CASE("data of another shard is no copy of the new primary's") {
  CoreWithPeers replica(OneReplica(), 8);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  const auto follow = [](NodeCore& core, Instant now) { return core.Replicate(TestNode(2), now); };
  REQUIRE(replica.Do(follow).ok());
  CHECK(ProgressOf(replica) == Progress{});
}

// The voter that it replaced may have supported the lease of any of them just now.
TEST_CASE("a new voter takes every primary for just heard") {
  ViewBuilder nodes(4);
  nodes.Replica(8, 1).Replica(9, 2);
  CoreWithPeers voter(nodes, 8);
  voter.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  voter.Silence(2);
  voter.Hear(3, FailNotice{TestNode(2), {TestNode(1), TestNode(3), TestNode(4)}});
  const absl::Duration silence = voter.core().options().node_timeout;
  voter.Advance(2 * silence);
  REQUIRE(voter.Do(TakeOver).ok());
  voter.Advance(silence / 2);
  const auto ask = [&] {
    FailoverAuthRequest request = voter.RequestFor(2);
    request.epoch = Epoch{20};
    voter.Hear(9, request);
    return voter.Events<VoteCast>().back().reason;
  };
  CHECK(ask() == VoteRefusal::kPrimaryAnswers);
  voter.Advance(silence);
  CHECK(ask() == VoteRefusal::kNone);
}

TEST_CASE("a voter that was replaced tells its successor something if it did not abstain itself") {
  const bool abstained = GENERATE(false, true);
  CoreWithPeers successor(OneReplica(), 8);
  successor.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  successor.Silence(3);
  Header replaced = successor.HeaderOf(1);
  replaced.abstaining = abstained;
  successor.Hear(replaced);
  REQUIRE(successor.Do(TakeOver).ok());
  replaced.abstaining = false;
  replaced.role = Role::kReplica;
  replaced.primary = TestNode(8);
  replaced.claim.reset();
  replaced.claim_digest = 0;
  successor.Hear(replaced);
  successor.Advance(successor.core().options().node_timeout);
  successor.Hear(2);
  CHECK(successor.ToldTo<Heartbeat>(2).back().header.abstaining == abstained);
}

TEST_CASE("what voters answered to a replica is no support for it as a primary") {
  CoreWithPeers replica(OneReplica(), 8);
  replica.Report({.progress = kFullCopy, .linked_to = TestNode(1)});
  for (const uint8_t n : {2, 3}) replica.Silence(n);
  REQUIRE(replica.Do(TakeOver).ok());
  CHECK(replica.core().view().serve_until() <= replica.now());
}

TEST_CASE("slots that were unbound before a reset are taken without outbidding anybody") {
  CoreWithPeers node(OneReplica(), 1);
  const SlotSet of_other = ViewBuilder::SlotsOf(2);
  REQUIRE(
      node.Do([&](NodeCore& core, Instant now) { return core.RemoveSlots(of_other, now); }).ok());
  Reset(node);
  REQUIRE(node.Do([&](NodeCore& core, Instant now) { return core.AddSlots(of_other, now); }).ok());
  CHECK(node.Events<ConfigEpochChanged>().empty());
}

TEST_CASE("an introduction to a node that is known already ends like any other") {
  CoreWithPeers node(OneReplica(), 1);
  node.ForgetEvents();
  const Endpoint known = node.HeaderOf(2).bus;
  REQUIRE(node.Do([&](NodeCore& core, Instant now) { return core.Meet(known, now); }).ok());
  const auto added = node.Events<NodeAdded>();
  REQUIRE(added.size() == 1);
  CHECK(added[0] == NodeAdded{NodeAdded::By::kMeet, TestNode(2), known});
  CHECK(node.Status().nodes.size() == 4);  // No handshake is left.
}

TEST_CASE("a node that expects slots cannot become a witness") {
  ViewBuilder nodes(3);
  nodes[4].id = TestNode(4);
  nodes[4].shard = TestShard(4);
  nodes[4].bus = {"10.0.0.4", 17000};
  CoreWithPeers node(nodes, 4);
  const SlotSet slots = ViewBuilder::SlotsOf(1);
  Options witness = node.core().options();
  witness.voting = Voting::kWitness;
  const auto become_witness = [&] {
    return node.Do([&](NodeCore& core, Instant now) { return core.Reconfigure(witness, now); });
  };
  const auto import = [&](NodeCore& core, Instant now) {
    return core.BeginImport(slots, TestNode(1), now);
  };
  REQUIRE(node.Do(import).ok());
  CHECK(absl::IsFailedPrecondition(become_witness()));
  const auto stop = [&](NodeCore& core, Instant now) { return core.EndMigration(slots, now); };
  REQUIRE(node.Do(stop).ok());
  CHECK(become_witness().ok());
}

// Safe writes need copies that go by the term of their primary.
TEST_CASE("a replica takes over the term of a new primary from its first word") {
  ViewBuilder nodes = OneReplica();
  nodes.Replica(9, 1);
  CoreWithPeers replica(nodes, 8);
  Header winner = replica.ClaimOf(9, ViewBuilder::SlotsOf(1), Epoch{10});
  winner.term = Epoch{10};
  replica.Hear(winner);
  CHECK(replica.core().view().self().primary == TestNode(9));
  CHECK(replica.core().view().self().term == Epoch{10});
}

TEST_CASE("a primary that has lost all its slots stays one while others are on their way to it") {
  CoreWithPeers node(OneReplica(), 1);
  const bool imports = GENERATE(true, false);
  const SlotSet coming = ViewBuilder::SlotsOf(3);
  const auto import = [&](NodeCore& core, Instant now) {
    return core.BeginImport(coming, TestNode(3), now);
  };
  if (imports) REQUIRE(node.Do(import).ok());
  const SlotSet own = ViewBuilder::SlotsOf(1);
  SECTION("another shard takes them") {
    SlotSet all = ViewBuilder::SlotsOf(2);
    all.Add(own);
    node.HearClaim(2, all, Epoch{9});
  }
  SECTION("it gives them away") {
    const auto give = [&](NodeCore& core, Instant now) {
      return core.BindSlots(own, TestNode(2), now);
    };
    REQUIRE(node.Do(give).ok());
  }
  CHECK((node.core().view().self().role == Role::kPrimary) == imports);
  if (!imports) return;
  // They do not come after all.
  SlotSet all = ViewBuilder::SlotsOf(2);
  all.Add(own);
  node.HearClaim(2, all, Epoch{9});
  const auto end = [&](NodeCore& core, Instant now) { return core.EndMigration(coming, now); };
  REQUIRE(node.Do(end).ok());
  node.Advance(node.core().options().node_timeout);
  CHECK(node.core().view().self().role == Role::kReplica);
}

}  // namespace
}  // namespace clusterkit
