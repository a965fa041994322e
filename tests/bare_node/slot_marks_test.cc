#include "bare_node/slot_marks.h"

#include <memory>
#include <variant>

#include "support/catch.h"
#include "support/slots.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;
using Cause = SlotMarks::Cause;
using Step = SlotMoveStep::Step;

// This is primary 1 of three. Primary n owns the slots n * 100 to n * 100 + 99. Node 8 is a replica
// of primary 2.
struct Fixture {
  Options options = Options::Loopback();
  SlotMarks marks{options};
  NodeTable table{Node(1, 1)};
  uint64_t version = 0;

  Fixture() {
    for (uint8_t n : {2, 3}) table.Add(Node(n, n));
    table.Add(Node(8, 2));
    Follow(8, 2);
    for (uint8_t n : {1, 2, 3}) table.EditSlots().Bind(ViewBuilder::SlotsOf(n), TestNode(n));
  }
  static KnownNode Node(uint8_t n, uint8_t shard) {
    KnownNode node;
    node.id = TestNode(n);
    node.shard = TestShard(shard);
    return node;
  }
  void Follow(uint8_t replica, uint8_t primary) {
    KnownNode& node = table.Edit(TestNode(replica), /*config=*/true);
    node.role = Role::kReplica;
    node.primary = TestNode(primary);
  }
  void Bind(const SlotSet& slots, uint8_t owner) { table.EditSlots().Bind(slots, TestNode(owner)); }
  // What a peer says to own, and what it holds this node to own.
  void Says(uint8_t peer, const SlotSet& claim, bool knows_ours = true) {
    PeerFacts& facts = table.facts(TestNode(peer));
    facts.claim = claim;
    facts.known_claim_digest = knows_ours ? table.OwnDigest() : 0;
  }
  SlotMarks::Decision Advance(absl::Duration t = {}) {
    OwnSituation own;
    own.lease = std::make_shared<ServeLease>();
    return marks.Advance(table, *table.BuildView(++version, own), At(t));
  }
  const OpenSlots::Mark* MarkOf(uint16_t slot) const { return marks.open()->Find(SlotId{slot}); }
};

SlotMigrationChanged Only(const std::vector<Event>& events) {
  REQUIRE(events.size() == 1);
  return std::get<SlotMigrationChanged>(events[0]);
}

TEST_CASE("marks stay while nobody and nothing changes, and changes are told once") {
  Fixture f;
  CHECK(Only(f.marks.Open(Slots(100, 101), kTo2, Cause::kCommand).events).mark == kTo2);
  f.marks.Open(Slots(200, 201), kFrom2, Cause::kCommand);
  CHECK(f.marks.TakeChanged());
  const uint64_t version = f.marks.version();
  const SlotMarks::Decision decision = f.Advance();
  CHECK(decision.events.empty());
  CHECK(decision.due.Empty());
  f.marks.Open(Slots(100, 101), kTo2, Cause::kCommand);
  CHECK_FALSE(f.marks.TakeChanged());
  CHECK(f.marks.version() == version);
}

TEST_CASE("a mark ends with the ownership that it is about") {
  Fixture f;
  SlotSet slot;
  SECTION("at the source when this node no longer owns the slot") {
    slot = Slots(100, 100);
    f.marks.Open(slot, kTo2, Cause::kCommand);
  }
  SECTION("at the target when a third node owns the slot") {
    slot = Slots(200, 200);
    f.marks.Open(slot, kFrom2, Cause::kCommand);
  }
  f.Bind(slot, 3);
  CHECK(Only(f.Advance().events) == SlotMigrationChanged{Cause::kOwnerMoved, slot, std::nullopt});
  CHECK(f.marks.open()->HasNoMarks());
}

TEST_CASE("a mark ends when the node at the other end is forgotten") {
  Fixture f;
  f.marks.Open(Slots(100, 100), kTo2, Cause::kCommand);
  f.Follow(8, 3);
  f.table.Remove(TestNode(2));
  CHECK(Only(f.Advance().events).cause == Cause::kPeerGone);
}

TEST_CASE("a mark follows the successor of the node at the other end") {
  Fixture f;
  f.marks.Open(Slots(200, 200), kFrom2, Cause::kCommand);
  f.marks.Open(Slots(100, 100), kTo2, Cause::kCommand);
  KnownNode& heir = f.table.Edit(TestNode(8), /*config=*/true);
  heir.role = Role::kPrimary;
  heir.primary.reset();
  f.Bind(ViewBuilder::SlotsOf(2), 8);
  f.Follow(2, 8);
  const SlotMarks::Decision decision = f.Advance();
  REQUIRE(decision.events.size() == 2);
  CHECK(std::get<SlotMigrationChanged>(decision.events[0]).cause == Cause::kReplaced);
  CHECK(f.MarkOf(100)->peer == TestNode(8));
  CHECK(f.MarkOf(200)->peer == TestNode(8));
}

TEST_CASE("a slot that has arrived keeps its mark until the news has settled") {
  Fixture f;
  f.marks.Open(Slots(200, 200), kFrom2, Cause::kCommand);
  f.Bind(Slots(200, 200), 1);
  SECTION("with a majority of the voters") {
    f.Says(2, Slots(201, 299), /*knows_ours=*/false);
    f.Says(3, ViewBuilder::SlotsOf(3), /*knows_ours=*/false);
  }
  SECTION("with the source, which ceases to claim the slot") {
    f.Says(2, Slots(200, 299));
    f.Says(3, ViewBuilder::SlotsOf(3));
  }
  CHECK(f.Advance().events.empty());
  f.Says(2, Slots(201, 299));
  CHECK(Only(f.Advance().events).cause == Cause::kOwnerMoved);
}

// No voter ever holds the latest claim then.
TEST_CASE("slots that arrive one after the other lose their marks one after the other") {
  Fixture f;
  f.marks.Open(Slots(200, 299), kFrom2, Cause::kCommand);
  uint64_t held = f.table.OwnDigest();
  const auto take = [&](uint16_t slot, uint64_t voters_hold) {
    f.Bind(Slots(slot, slot), 1);
    for (const uint8_t n : {2, 3}) f.table.facts(TestNode(n)).known_claim_digest = voters_hold;
    f.table.facts(TestNode(2)).claim = Slots(slot + 1, 299);
    f.Advance();
  };
  SECTION("as soon as a majority holds any claim with them") {
    for (uint16_t slot = 200; slot < 210; ++slot) {
      take(slot, held);
      held = f.table.OwnDigest();
    }
    CHECK(f.MarkOf(200) == nullptr);
    CHECK(f.MarkOf(209) != nullptr);
  }
  SECTION("but not by a claim from before they came") {
    for (uint16_t slot = 200; slot < 210; ++slot) take(slot, held);
    CHECK(f.marks.open()->Count() == 100);
  }
  SECTION("but not by one from before they went back for a moment") {
    take(200, 0);
    held = f.table.OwnDigest();
    f.Bind(Slots(200, 200), 2);
    f.Advance();
    take(201, 0);
    f.Bind(Slots(200, 200), 1);
    take(202, held);
    CHECK(f.MarkOf(200) != nullptr);
  }
}

// Primary 2 claims slot 200 no more, and nobody else does. This node imports the slot.
struct Abandoned : Fixture {
  Abandoned() {
    marks.Open(Slots(200, 200), kFrom2, Cause::kCommand);
    Says(2, Slots(201, 299));
  }
  const absl::Duration patience = options.node_timeout;
};

TEST_CASE("an abandoned slot is due once each owner of slots has said what it owns") {
  Abandoned f;
  CHECK(f.Advance().due.Empty());
  CHECK(f.Advance(f.patience).due.Empty());
  for (uint8_t peer : {2, 3}) {
    CHECK(f.Advance(f.patience).due.Empty());
    f.table.facts(TestNode(peer)).claim_heard = At(f.patience);
  }
  CHECK(f.Advance(f.patience - Milliseconds(1)).due.Empty());
  CHECK(f.Advance(f.patience).due == Slots(200, 200));
  // It stays due until this node owns it.
  CHECK(f.Advance(f.patience).due == Slots(200, 200));
  f.marks.OnTaken(Slots(200, 200));
  CHECK(f.Advance(f.patience).due.Empty());
}

TEST_CASE("of an owner that has failed the heir is heard instead, if there is one") {
  Abandoned f;
  f.Advance();
  f.table.Edit(TestNode(2)).health = Health::kFail;
  f.table.Edit(TestNode(3)).health = Health::kFail;
  CHECK(f.Advance(f.patience).due.Empty());
  f.table.Edit(TestNode(8)).health = Health::kFail;
  CHECK(f.Advance(f.patience).due == Slots(200, 200));
}

TEST_CASE("a slot that had arrived and went back is due at once") {
  Abandoned f;
  f.Bind(Slots(200, 200), 1);
  f.Advance();
  f.Bind(Slots(200, 200), 2);
  CHECK(f.Advance().due == Slots(200, 200));
}

// --- Requests of a source ----------------------------------------------------------------------

TEST_CASE("the target expects slots of their owner only") {
  Fixture f;
  const SlotMarks::Reply reply =
      f.marks.OnStep(TestNode(2), {Step::kOpen, Slots(199, 300)}, f.table);
  CHECK(reply.answer == SlotMoveAnswer{Step::kOpen, Slots(200, 299), {}});
  CHECK(Only(reply.events).slots == Slots(200, 299));
  // Repeated: the same answer, and no news.
  const SlotMarks::Reply again =
      f.marks.OnStep(TestNode(2), {Step::kOpen, Slots(200, 299)}, f.table);
  CHECK(again.answer == reply.answer);
  CHECK(again.events.empty());
}

TEST_CASE("the target takes only slots that it expects from this source, and tells what it has") {
  Fixture f;
  f.marks.Open(Slots(200, 201), kFrom2, Cause::kMove);
  f.Bind(Slots(201, 202), 1);
  const SlotMarks::Reply reply =
      f.marks.OnStep(TestNode(2), {Step::kTake, Slots(200, 209)}, f.table);
  CHECK(reply.due == Slots(200, 200));
  CHECK(reply.answer.slots == Slots(200, 202));
  CHECK(f.marks.OnStep(TestNode(3), {Step::kTake, Slots(200, 200)}, f.table).due.Empty());
}

TEST_CASE("the target expects dropped slots no more, unless from another source") {
  Fixture f;
  f.marks.Open(Slots(200, 201), kFrom2, Cause::kMove);
  f.marks.OnStep(TestNode(3), {Step::kDrop, Slots(200, 201)}, f.table);
  CHECK(f.marks.open()->Count() == 2);
  f.marks.OnStep(TestNode(2), {Step::kDrop, Slots(201, 209)}, f.table);
  CHECK(f.marks.open()->SlotsWith(kFrom2) == Slots(200, 200));
}

TEST_CASE("a node that cannot own slots refuses them, with the reason") {
  Fixture f;
  std::string reason;
  SECTION("a replica") {
    f.Follow(1, 3);
    reason = "the target is a replica";
  }
  SECTION("a witness") {
    f.options.voting = Voting::kWitness;
    reason = "the target is a witness";
  }
  const Step step = GENERATE(Step::kOpen, Step::kTake, Step::kDrop);
  const SlotMarks::Reply reply = f.marks.OnStep(TestNode(2), {step, Slots(200, 200)}, f.table);
  CHECK(reply.answer == SlotMoveAnswer{step, {}, reason});
  CHECK(f.marks.open()->HasNoMarks());
}

// --- Roles, operators --------------------------------------------------------------------------

TEST_CASE("a successor goes on with the marks and the plan of its primary") {
  Fixture f;
  OpenSlots of_primary;
  of_primary.Open(Slots(300, 301), kTo2);
  of_primary.Open(Slots(302, 302), {SlotMigration::kExporting, TestNode(1)});
  of_primary.SetPlan(SlotMovePlan{TestNode(2), Slots(300, 399)});
  CHECK(Only(f.marks.Adopt(of_primary, TestNode(1)).events).cause == Cause::kPromoted);
  CHECK(f.marks.open()->SlotsWith(kTo2) == Slots(300, 301));
  CHECK(f.marks.open()->Count() == 2);  // None with itself.
  CHECK(f.marks.open()->plan() == of_primary.plan());
}

TEST_CASE("a new role ends all marks") {
  Fixture f;
  f.marks.Open(Slots(100, 100), kTo2, Cause::kCommand);
  f.marks.OnUnbound(Slots(200, 209));
  CHECK(Only(f.marks.OnNewRole(Cause::kDemoted).events).cause == Cause::kDemoted);
  CHECK(f.marks.open()->HasNoMarks());
  CHECK_FALSE(f.marks.TakeUnbound(Slots(200, 209)));
}

TEST_CASE("an owner that has forgotten a slot is reminded by the node that gave it away") {
  Fixture f;
  f.Bind(Slots(100, 103), 2);
  f.marks.OnLost(Slots(100, 103));
  SlotSet claim = ViewBuilder::SlotsOf(2);
  claim.Add(Slots(102, 103));
  f.Says(2, claim);
  CHECK(f.marks.ForgottenByOwners(f.table).empty());  // Nothing says yet that it may be forgotten.
  f.table.EditSlots().Disclaim(Slots(100, 101));
  const auto forgotten = f.marks.ForgottenByOwners(f.table);
  REQUIRE(forgotten.size() == 1);
  CHECK(forgotten.at(TestNode(2)) == Slots(100, 101));

  SECTION("but not of one that is on its way back") {
    f.marks.Open(Slots(100, 100), kFrom2, Cause::kCommand);
    CHECK(f.marks.ForgottenByOwners(f.table).at(TestNode(2)) == Slots(101, 101));
  }
  SECTION("nor by a node that has another role now") {
    f.marks.OnNewRole(Cause::kDemoted);
    CHECK(f.marks.ForgottenByOwners(f.table).empty());
  }
}

TEST_CASE("a node expects no slot that it gave to the source itself, until the source has it") {
  Fixture f;
  f.Bind(Slots(100, 100), 2);
  f.marks.OnLost(Slots(100, 100));
  f.Says(2, ViewBuilder::SlotsOf(2));
  const SlotMoveStep open{Step::kOpen, Slots(100, 100)};
  CHECK(f.marks.OnStep(TestNode(2), open, f.table).answer.slots.Empty());
  SlotSet claim = ViewBuilder::SlotsOf(2);
  claim.Add(Slots(100, 100));
  f.Says(2, claim);
  CHECK(f.marks.OnStep(TestNode(2), open, f.table).answer.slots == Slots(100, 100));
}

TEST_CASE("a slot that was unbound here is known as such until somebody adds the slot") {
  Fixture f;
  f.marks.OnUnbound(Slots(200, 209));
  CHECK_FALSE(f.marks.TakeUnbound(Slots(210, 210)));
  CHECK(f.marks.TakeUnbound(Slots(205, 215)));
  CHECK_FALSE(f.marks.TakeUnbound(Slots(205, 215)));
  CHECK(f.marks.TakeUnbound(Slots(204, 204)));
}

}  // namespace
}  // namespace clusterkit
