// What a node makes of what others say of the configuration.

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

TEST_CASE("a statement that was made before a known one, and arrives after it, changes nothing") {
  CoreWithPeers node(ViewBuilder(3), 1);
  Header header = node.HeaderOf(2);
  header.facts_version = 5;
  header.voting = Voting::kAlways;
  node.Hear(header);
  REQUIRE(node.Events<VotingChanged>().size() == 1);

  header.facts_version = 4;
  header.voting = Voting::kWithSlots;
  node.Hear(header);
  CHECK(node.Events<VotingChanged>().size() == 1);
  header.facts_version = 6;
  node.Hear(header);
  CHECK(node.Events<VotingChanged>().size() == 2);
}

TEST_CASE("what a node said before it restarted is history") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const LinkId old = *node.LinkTo(2);
  node.Silence(2);
  node.Listen(2, /*incarnation=*/2);
  node.DialIn(2, /*incarnation=*/2);
  node.Advance(node.core().options().RoundLength());
  node.DialIn(2, /*incarnation=*/2);
  Header header = node.HeaderOf(2);
  header.facts_version = 5;
  header.voting = Voting::kAlways;
  node.HearOn(old, Message{header, Heartbeat()});
  CHECK(node.Events<VotingChanged>().empty());
  node.Hear(header);
  CHECK(node.Events<VotingChanged>().size() == 1);
}

TEST_CASE("what a node said before it restarted is history, also if a dial finds the new process") {
  CoreWithPeers node(ViewBuilder(3), 1);
  node.Silence(2);
  node.Listen(2, /*incarnation=*/2);
  node.BreakLink(2, LinkDownCause::kReset);
  node.Advance(absl::Milliseconds(10));
  Header header = node.HeaderOf(2);
  header.facts_version = 5;
  header.voting = Voting::kAlways;
  node.Hear(header);
  CHECK(node.Events<VotingChanged>().empty());
  node.DialIn(2, /*incarnation=*/2);
  node.Hear(header);
  CHECK(node.Events<VotingChanged>().size() == 1);
}

// A primary says that a replica took its place.
Header Replaced(Header primary, uint8_t by) {
  primary.role = Role::kReplica;
  primary.primary = TestNode(by);
  primary.config_epoch = Epoch{8};
  primary.claim.reset();
  primary.claim_digest = 0;
  return primary;
}

TEST_CASE("what an heir took only the heir says") {
  ViewBuilder nodes(3);
  nodes.Replica(8, 2).Replica(9, 2);
  CoreWithPeers node(nodes, 1);
  node.Hear(Replaced(node.HeaderOf(2), 8));
  const SlotSet slots = ViewBuilder::SlotsOf(2);
  REQUIRE(node.core().view().slots().SlotsOf(TestNode(8)) == slots);
  SECTION("until then peers hear of the heir, but not of slots") {
    node.Hear(9);  // It still follows the old primary.
    const auto updates = node.ToldTo<SlotUpdate>(9);
    REQUIRE_FALSE(updates.empty());
    CHECK(updates.back().body.owner == TestNode(8));
    CHECK(updates.back().body.slots.Empty());
  }
  SECTION("until then any claim takes the slots") {
    node.HearClaim(3, slots, Epoch{3});
    CHECK(node.core().view().slots().CountOf(TestNode(8)) == 0);
  }
}

TEST_CASE("slots that only a dead primary knew of are its successor's until that one votes") {
  const uint8_t self = GENERATE(2, 9);  // A voter, and another replica of the dead primary.
  const bool abstains = GENERATE(true, false);
  ViewBuilder nodes(3);
  nodes.Replica(8, 1).Replica(9, 1);
  CoreWithPeers node(nodes, self);
  SlotSet more = ViewBuilder::SlotsOf(1);
  more.Add(SlotId{5000});
  node.HearClaim(1, more, Epoch{1});
  node.HearOfFailure(1, /*from=*/3, /*and_by=*/2);
  Header winner = node.ClaimOf(8, ViewBuilder::SlotsOf(1), Epoch{10});
  winner.abstaining = abstains;
  node.Hear(winner);
  const ClusterView& view = node.core().view();
  CHECK(*view.slots().OwnerOf(SlotId{5000}) == TestNode(abstains ? 8 : 1));
  if (self == 9 && abstains) CHECK(view.self().primary == TestNode(8));
}

TEST_CASE("a third node does not tell which of its slots a primary still has under a new epoch") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const SlotSet slots = ViewBuilder::SlotsOf(2);
  SlotSet given_away;
  given_away.Add(slots.Ranges().front().first);
  SlotSet kept = slots;
  kept.Remove(given_away);
  node.Hear(3, SlotUpdate{TestNode(2), TestShard(2), Epoch{9}, kept});
  CHECK(node.core().view().slots().unclaimed() == given_away);
  node.HearClaim(3, given_away, Epoch{3});
  CHECK(node.core().view().slots().SlotsOf(TestNode(2)) == kept);
}

TEST_CASE("a replica whose primary became a replica follows on to a primary, and to nobody else") {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1).Replica(9, 3);
  CoreWithPeers node(nodes, 8);
  const auto primary = [&] { return node.core().view().self().primary; };
  node.Hear(Replaced(node.HeaderOf(1), 9));
  CHECK(primary() == TestNode(1));
  node.Hear(Replaced(node.HeaderOf(1), 3));
  CHECK(primary() == TestNode(3));
}

TEST_CASE("slots are taken under an epoch that nobody else has") {
  const uint64_t other = GENERATE(8, 9);
  ViewBuilder nodes(3);
  nodes[2].config_epoch = Epoch{other};
  nodes[3].config_epoch = Epoch{9};  // None is greater.
  CoreWithPeers node(nodes, 3);
  const auto take = [](NodeCore& core, Instant now) {
    return core.BindSlots(ViewBuilder::SlotsOf(1), TestNode(3), now);
  };
  REQUIRE(node.Do(take).ok());
  const Epoch own = node.core().view().self().config_epoch;
  CHECK(own == Epoch{other == 9 ? uint64_t{10} : uint64_t{9}});
}

TEST_CASE("an update with an older epoch than is known changes nothing") {
  CoreWithPeers node(ViewBuilder(3), 1);
  const SlotSet slots = node.core().view().slots().SlotsOf(TestNode(3));
  // Node 2 has a later epoch by now, in which it claims none of them.
  node.Hear(3, SlotUpdate{TestNode(2), TestShard(2), Epoch{20}, SlotSet{}});
  node.Hear(3, SlotUpdate{TestNode(2), TestShard(2), Epoch{10}, slots});
  CHECK(node.core().view().Find(TestNode(2))->config_epoch == Epoch{20});
  CHECK(node.core().view().slots().SlotsOf(TestNode(3)) == slots);
}

// Node 3 hears that another primary has the epoch of node 3, too.
bool MovesOn(uint8_t other, ShardId shard, Epoch own_history, Epoch history) {
  CoreWithPeers node(ViewBuilder(5), 3);
  node.Report({.progress = {own_history, 100, true}});
  Header header = node.HeaderOf(other);
  header.shard = shard;
  header.config_epoch = node.core().view().self().config_epoch;
  header.progress.history = history;
  node.Hear(header);
  return !node.Events<ConfigEpochChanged>().empty();
}

TEST_CASE("of two primaries with one config epoch exactly one takes a new one") {
  CHECK_FALSE(MovesOn(2, TestShard(2), Epoch{}, Epoch{}));
  CHECK(MovesOn(4, TestShard(4), Epoch{}, Epoch{}));
  // In one shard the later history decides whose data survives, and only then the id.
  CHECK_FALSE(MovesOn(2, TestShard(3), Epoch{}, Epoch{}));
  CHECK(MovesOn(4, TestShard(3), Epoch{}, Epoch{}));
  CHECK(MovesOn(2, TestShard(3), Epoch{2}, Epoch{1}));
  CHECK_FALSE(MovesOn(4, TestShard(3), Epoch{1}, Epoch{2}));
}

}  // namespace
}  // namespace clusterkit
