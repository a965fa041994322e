// Slots on their way from one shard to another, as one end of the move sees it.

#include <set>

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

using Step = SlotMoveStep::Step;

// Of primary 1, which is the source in all of these.
const SlotSet kSlots = SlotSet::Of({{100}, {101}});

SlotSet SlotsOf(const CoreWithPeers& node, uint8_t owner) {
  return node.core().view().slots().SlotsOf(TestNode(owner));
}
bool Has(const CoreWithPeers& node, uint8_t owner) {
  return SlotsOf(node, owner).Intersects(kSlots);
}

absl::Status MoveAll(NodeCore& core, Instant now) {
  return core.MoveSlots(ViewBuilder::SlotsOf(1), TestNode(2), now);
}

// The source says that it has given the slots away.
void HearOfGift(CoreWithPeers& node) {
  SlotSet kept = ViewBuilder::SlotsOf(1);
  kept.Remove(kSlots);
  node.HearClaim(1, kept, node.HeaderOf(1).config_epoch);
}

TEST_CASE("slots that the target does not expect any more are agreed on anew") {
  CoreWithPeers source(ViewBuilder(3), 1);
  const auto last = [&] { return source.ToldTo<SlotMoveStep>(2).back().body; };
  const auto move = [](NodeCore& core, Instant now) {
    return core.MoveSlots(kSlots, TestNode(2), now);
  };
  REQUIRE(source.Do(move).ok());
  CHECK(last() == SlotMoveStep{Step::kOpen, kSlots});
  source.Hear(2, SlotMoveAnswer{Step::kOpen, kSlots, ""});
  const auto sent = [&](NodeCore& core, Instant now) {
    core.ReportSlotsTransferred(source.Events<SlotTransferDue>().back().number, kSlots, now);
    return absl::OkStatus();
  };
  REQUIRE(source.Do(sent).ok());
  CHECK(last() == SlotMoveStep{Step::kTake, kSlots});
  source.Hear(2, SlotMoveAnswer{Step::kTake, {}, ""});
  CHECK(last() == SlotMoveStep{Step::kOpen, kSlots});
}

TEST_CASE("a move that the target refuses ends, with the reason") {
  CoreWithPeers source(ViewBuilder(3), 1);
  REQUIRE(source.Do(MoveAll).ok());
  source.Hear(2, SlotMoveAnswer{Step::kOpen, {}, "no room"});
  const auto ended = source.Events<SlotMoveEnded>();
  REQUIRE(ended.size() == 1);
  CHECK(ended[0].how == SlotMoveEnded::How::kRefused);
  CHECK(ended[0].text == "no room");
}

TEST_CASE("before keys leave the source it has its mark on the disk") {
  CoreWithPeers source(ViewBuilder(3), 1);
  REQUIRE(source.Do(MoveAll).ok());
  const int synced = source.synced_saves();
  source.Hear(2, SlotMoveAnswer{Step::kOpen, kSlots, ""});
  REQUIRE(source.Events<SlotTransferDue>().size() == 1);
  CHECK(source.synced_saves() == synced + 1);
}

TEST_CASE("of a move that is cancelled only what was begun goes on") {
  CoreWithPeers source(ViewBuilder(3), 1);
  REQUIRE(source.Do(MoveAll).ok());
  const SlotSet begun = source.ToldTo<SlotMoveStep>(2).back().body.slots;
  REQUIRE(begun.Count() < ViewBuilder::SlotsOf(1).Count());
  source.Hear(2, SlotMoveAnswer{Step::kOpen, begun, ""});
  const auto cancel = [](NodeCore& core, Instant now) { return core.CancelMove(now); };
  REQUIRE(source.Do(cancel).ok());
  CHECK(source.core().view().open_slots().plan()->slots == begun);
}

// Of exported slots the source has nothing left to serve.
TEST_CASE("views of a primary that loses slots serve no longer, unless it gave the slots away") {
  const bool gave = GENERATE(true, false);
  CoreWithPeers source(ViewBuilder(3), 1);
  const auto open = [](NodeCore& core, Instant now) {
    return core.BeginExport(kSlots, TestNode(2), now);
  };
  if (gave) REQUIRE(source.Do(open).ok());
  const ClusterView before = source.core().view();
  REQUIRE(before.serve_until() > source.now());
  source.HearClaim(2, kSlots, Epoch{9});
  REQUIRE(Has(source, 2));
  CHECK((before.serve_until() > source.now()) == gave);
}

TEST_CASE("a target takes the slots that it expects, and no others") {
  CoreWithPeers target(ViewBuilder(3), 2);
  target.Hear(1, SlotMoveStep{Step::kTake, kSlots});
  CHECK_FALSE(Has(target, 2));
  target.Hear(1, SlotMoveStep{Step::kOpen, kSlots});
  target.Hear(1, SlotMoveStep{Step::kTake, ViewBuilder::SlotsOf(1)});
  SlotSet expected = ViewBuilder::SlotsOf(2);
  expected.Add(kSlots);
  CHECK(SlotsOf(target, 2) == expected);
}

TEST_CASE("a target expects slots from their owner, and from nobody else") {
  CoreWithPeers target(ViewBuilder(3), 2);
  target.Hear(3, SlotMoveStep{Step::kOpen, kSlots});
  CHECK(target.core().view().open_slots().HasNoMarks());
  CHECK(target.ToldTo<SlotMoveAnswer>(3).back().body.slots.Empty());
}

TEST_CASE("a target takes no slots while somebody else may lead its shard") {
  ViewBuilder nodes(3);
  nodes.Replica(8, 2);
  CoreWithPeers target(nodes, 2);
  target.Hear(1, SlotMoveStep{Step::kOpen, kSlots});
  SECTION("nobody confirms it") {
    for (const uint8_t n : {1, 3}) target.Silence(n);
    target.Advance(target.core().options().ServeLease());
  }
  SECTION("it pauses for a successor") { target.Hear(8, PauseRequest{}); }
  target.Hear(1, SlotMoveStep{Step::kTake, kSlots});
  CHECK_FALSE(Has(target, 2));
}

TEST_CASE("a target expects slots no more that went to somebody else") {
  CoreWithPeers target(ViewBuilder(3), 2);
  target.Hear(1, SlotMoveStep{Step::kOpen, kSlots});
  target.HearClaim(3, kSlots, Epoch{9});
  REQUIRE(Has(target, 3));
  CHECK(target.core().view().open_slots().HasNoMarks());
}

// The source raised its epoch before it heard of the target's claim.
TEST_CASE("a target takes slots that went back to the source as soon as that gives them away") {
  CoreWithPeers target(ViewBuilder(3), 2);
  target.Hear(1, SlotMoveStep{Step::kOpen, kSlots});
  for (const uint8_t n : {1, 3}) target.Silence(n);
  target.Hear(1, SlotMoveStep{Step::kTake, kSlots});
  target.HearClaim(1, ViewBuilder::SlotsOf(1), Epoch{20});
  REQUIRE(Has(target, 1));
  HearOfGift(target);
  CHECK(Has(target, 2));
}

// Without that claim somebody may still take the slots back, and then the keys are here.
TEST_CASE("a target keeps its mark until a majority of voters holds its claim") {
  CoreWithPeers target(ViewBuilder(3), 2);
  target.Hear(1, SlotMoveStep{Step::kOpen, kSlots});
  target.Silence(1);
  target.Silence(3);
  target.Hear(1, SlotMoveStep{Step::kTake, kSlots});
  HearOfGift(target);
  REQUIRE(Has(target, 2));
  CHECK(target.core().view().open_slots().Count() == 2);
  target.EndSilence(3);
  target.Advance(target.core().options().node_timeout);
  CHECK(target.core().view().open_slots().HasNoMarks());
}

TEST_CASE("a voter confirms a claim to moved slots as soon as it has the claim on the disk") {
  CoreWithPeers voter(ViewBuilder(3), 3);
  SlotSet claim = ViewBuilder::SlotsOf(2);
  claim.Add(kSlots);
  const int synced = voter.synced_saves();
  voter.HearClaim(2, claim, voter.HeaderOf(2).config_epoch);
  REQUIRE(Has(voter, 2));
  const auto confirmed = [&] {
    return voter.ToldTo<Heartbeat>(2).back().body.known_claim_digest == claim.Digest();
  };
  CHECK(voter.synced_saves() == synced);  // Nobody waits for it.
  CHECK_FALSE(confirmed());
  voter.Advance(absl::Milliseconds(60));
  CHECK(voter.synced_saves() == synced + 1);
  CHECK(confirmed());
}

TEST_CASE("a voter confirms what it has of a claim that changes faster than the disk can follow") {
  CoreWithPeers voter(ViewBuilder(3), 3);
  voter.EndSaves();
  SlotSet claim = ViewBuilder::SlotsOf(2);
  std::set<uint64_t> claims;
  const auto take = [&](uint16_t slot) {
    claim.Add(SlotId{slot});
    claims.insert(claim.Digest());
    voter.HearClaim(2, claim, voter.HeaderOf(2).config_epoch);
    voter.Advance(absl::Milliseconds(20));
  };
  const auto confirmed = [&] {
    return claims.contains(voter.ToldTo<Heartbeat>(2).back().body.known_claim_digest);
  };
  for (uint16_t slot = 100; slot < 130; ++slot) take(slot);
  CHECK_FALSE(confirmed());
  voter.EndSaves();
  CHECK(confirmed());
  take(130);
  CHECK(confirmed());
}

// Otherwise each slot of a long move would be told by everybody to everybody.
TEST_CASE("a source tells who takes its slots what it has left, and nobody else") {
  CoreWithPeers source(ViewBuilder(3), 1);
  REQUIRE(source
              .Do([](NodeCore& core, Instant now) {
                return core.BeginExport(kSlots, TestNode(2), now);
              })
              .ok());
  const size_t told = source.ToldTo<Heartbeat>(3).size();
  SlotSet claim = ViewBuilder::SlotsOf(2), left = ViewBuilder::SlotsOf(1);
  claim.Add(kSlots);
  left.Remove(kSlots);
  source.HearClaim(2, claim, Epoch{9});
  REQUIRE(Has(source, 2));
  CHECK(source.ToldTo<Heartbeat>(2).back().header.claim_digest == left.Digest());
  CHECK(source.ToldTo<Heartbeat>(3).size() == told);
}

TEST_CASE("a target takes slots that were given away when it has heard who could have them") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 3);
  CoreWithPeers target(nodes, 2);
  target.Hear(1, SlotMoveStep{Step::kOpen, kSlots});
  HearOfGift(target);
  const absl::Duration patience = 2 * target.core().options().node_timeout;
  SECTION("all owners of slots") {
    target.Silence(3);
    target.Advance(patience);
    CHECK_FALSE(Has(target, 2));
    target.EndSilence(3);
  }
  SECTION("the heir of an owner that has failed") {
    target.HearOfFailure(3, 1, 2);
    target.Advance(patience);
    CHECK_FALSE(Has(target, 2));
    target.HearOfFailure(9, 1, 2);
  }
  target.Advance(patience);
  CHECK(Has(target, 2));
}

TEST_CASE("a successor does not want what its primary gave away") {
  ViewBuilder nodes(3);
  nodes.Replica(8, 1);
  CoreWithPeers replica(nodes, 8);
  replica.Report({.progress = {Epoch{}, 100, /*synced=*/true}, .linked_to = TestNode(1)});
  HearOfGift(replica);
  REQUIRE(Has(replica, 1));  // Nobody has claimed the slots yet.
  SlotSet kept = ViewBuilder::SlotsOf(1);
  kept.Remove(kSlots);
  SECTION("when it asks for votes") {
    replica.HearOfFailure(1, 2, 3);
    CHECK(replica.ToldTo<FailoverAuthRequest>(2).back().body.slots == kept);
  }
  SECTION("when it takes over") {
    const auto take_over = [](NodeCore& core, Instant now) {
      return core.Failover(FailoverMode::kTakeover, now);
    };
    REQUIRE(replica.Do(take_over).ok());
    CHECK(SlotsOf(replica, 8) == kept);
  }
}

}  // namespace
}  // namespace clusterkit
