#include "bare_node/slot_mover.h"

#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "support/catch.h"
#include "support/slots.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;
using How = SlotMoveEnded::How;
using Step = SlotMoveStep::Step;

// This is primary 1 of three, with the slots 100 to 199. Node 8 is a replica of primary 2. What the
// mover decides is carried out in `open`.
struct Fixture {
  Options options = Options::Loopback();
  SlotMover mover{options};
  OpenSlots open;
  NodeTable table{Node(1, 1)};
  std::vector<Event> events;
  SlotSet dropped;
  uint64_t version = 0;

  Fixture() {
    for (uint8_t n : {2, 3}) table.Add(Node(n, n));
    table.Add(Node(8, 2));
    table.Edit(TestNode(8)).role = Role::kReplica;
    table.Edit(TestNode(8)).primary = TestNode(2);
    for (uint8_t n : {1, 2, 3}) Bind(ViewBuilder::SlotsOf(n), n);
  }
  static KnownNode Node(uint8_t n, uint8_t shard) {
    KnownNode node;
    node.id = TestNode(n);
    node.shard = TestShard(shard);
    return node;
  }
  void Bind(const SlotSet& slots, uint8_t owner) { table.EditSlots().Bind(slots, TestNode(owner)); }

  absl::Status Move(const SlotSet& slots, uint8_t to = 2) {
    const absl::StatusOr<SlotMovePlan> plan = mover.Add(slots, TestNode(to), open, table);
    if (plan.ok()) open.SetPlan(*plan);
    return plan.status();
  }
  void CarryOut(const SlotMover::Decision& decision) {
    open.SetPlan(decision.plan);
    if (decision.plan) {
      open.Open(decision.agreed, {SlotMigration::kExporting, decision.plan->target});
    }
    dropped = decision.dropped;
    events = decision.events;
  }
  void Advance(absl::Duration t = {}) {
    OwnSituation own;
    own.lease = std::make_shared<ServeLease>();
    CarryOut(mover.Advance(open, table, *table.BuildView(++version, own), At(t)));
  }
  void Answer(Step step, const SlotSet& slots, std::string refusal = {}) {
    Header from;
    from.sender = TestNode(2);
    from.role = table.Find(from.sender)->role;
    CarryOut(mover.OnAnswer(from, {step, slots, std::move(refusal)}, *open.plan(), At({})));
  }
  // The target agrees, and the number of the transfer is returned.
  uint64_t Agree(const SlotSet& slots) {
    Answer(Step::kOpen, slots);
    REQUIRE(events.size() == 1);
    CHECK(std::get<SlotTransferDue>(events[0]).slots == slots);
    return std::get<SlotTransferDue>(events[0]).number;
  }
  How Ended() const {
    CHECK_FALSE(open.plan());
    REQUIRE_FALSE(events.empty());
    return std::get<SlotMoveEnded>(events.back()).how;
  }
};

TEST_CASE("a slot is agreed on, sent, taken, and then done with") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 101)).ok());
  f.Advance();
  CHECK(f.mover.TakeRequests(At({})) == std::vector<SlotMoveStep>{{Step::kOpen, Slots(100, 101)}});
  const uint64_t number = f.Agree(Slots(100, 101));
  CHECK(f.open.SlotsWith(kTo2) == Slots(100, 101));
  CHECK(f.mover.TakeRequests(At({})).empty());
  CHECK(f.mover.OnTransferred(number, Slots(100, 100), At({})));
  CHECK(f.mover.TakeRequests(At({})) == std::vector<SlotMoveStep>{{Step::kTake, Slots(100, 100)}});
  f.Bind(Slots(100, 100), 2);
  f.Advance();
  CHECK(f.events == std::vector<Event>{SlotMoveProgress{TestNode(2), 1, 1}});
  CHECK(f.open.plan()->slots == Slots(101, 101));
  f.Bind(Slots(101, 101), 2);
  f.Advance();
  CHECK(f.Ended() == How::kDone);
}

TEST_CASE("sixty-four slots are under way at a time") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 199)).ok());
  f.Advance();
  CHECK(f.mover.TakeRequests(At({}))[0].slots == Slots(100, 163));
  f.Bind(Slots(100, 109), 2);
  f.Advance();
  CHECK(f.mover.TakeRequests(At({}))[0].slots == Slots(110, 173));
}

TEST_CASE("slots that are exported already are agreed on anew, however many") {
  Fixture f;
  f.open.Open(Slots(110, 179), kTo2);
  REQUIRE(f.Move(Slots(100, 199)).ok());
  f.Advance();
  CHECK(f.mover.TakeRequests(At({}))[0].slots == Slots(110, 179));
}

TEST_CASE("the target is asked again after a while, or when there is something new") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 100)).ok());
  f.Advance();
  CHECK(f.mover.next_request() == At({}));
  f.mover.TakeRequests(At({}));
  f.Advance(Milliseconds(1));
  CHECK(f.mover.next_request() == At(f.options.PingInterval()));
  REQUIRE(f.Move(Slots(101, 101)).ok());
  f.Advance(Milliseconds(2));
  CHECK(f.mover.next_request() == At(Milliseconds(2)));
}

TEST_CASE("what the host says of a void transfer has no effect") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 101)).ok());
  f.Advance();
  const uint64_t number = f.Agree(Slots(100, 101));
  CHECK_FALSE(f.mover.OnTransferred(number + 1, Slots(100, 101), At({})));
  CHECK(f.mover.TakeRequests(At({})).empty());
  CHECK(f.mover.OnTransferred(number, Slots(100, 101), At({})));
  CHECK_FALSE(f.mover.OnTransferred(number, Slots(100, 101), At({})));
}

TEST_CASE("slots that the target has forgotten are begun anew") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 101)).ok());
  f.Advance();
  f.mover.OnTransferred(f.Agree(Slots(100, 101)), Slots(100, 101), At({}));
  f.Answer(Step::kTake, Slots(101, 101));
  f.Advance();
  CHECK(f.mover.TakeRequests(At({})) ==
        std::vector<SlotMoveStep>{{Step::kOpen, Slots(100, 100)}, {Step::kTake, Slots(101, 101)}});
}

TEST_CASE("a refusal of the target ends the move, with the reason") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 100)).ok());
  f.Advance();
  f.Answer(Step::kOpen, {}, "the target is a witness");
  CHECK(f.Ended() == How::kRefused);
  CHECK(std::get<SlotMoveEnded>(f.events[0]).text == "the target is a witness");
}

TEST_CASE("a refusal of a replica does not end the move, for its primary may agree") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 100)).ok());
  f.Advance();
  f.table.Edit(TestNode(2)).role = Role::kReplica;
  f.Answer(Step::kOpen, {}, "the target is a replica");
  CHECK(f.open.plan());
  CHECK(f.events.empty());
}

TEST_CASE("a successor of the target is asked anew for all slots") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 101)).ok());
  f.Advance();
  const uint64_t number = f.Agree(Slots(100, 101));
  f.mover.OnTransferred(number, Slots(100, 100), At({}));
  f.table.Edit(TestNode(8)).role = Role::kPrimary;
  f.table.Edit(TestNode(8)).primary.reset();
  f.Bind(ViewBuilder::SlotsOf(2), 8);
  f.Advance();
  CHECK(f.open.plan() == SlotMovePlan{TestNode(8), Slots(100, 101)});
  CHECK(f.mover.TakeRequests(At({})) == std::vector<SlotMoveStep>{{Step::kOpen, Slots(100, 101)}});
  CHECK_FALSE(f.mover.OnTransferred(number, Slots(101, 101), At({})));
}

TEST_CASE("a cancelled move ends with the slots that are exported") {
  Fixture f;
  CHECK(absl::IsFailedPrecondition(f.mover.Cancel(f.open).status()));
  REQUIRE(f.Move(Slots(100, 199)).ok());
  f.Advance();
  f.Agree(Slots(100, 103));
  f.CarryOut(*f.mover.Cancel(f.open));
  CHECK(f.dropped == Slots(104, 163));
  CHECK(f.open.plan()->slots == Slots(100, 103));
  f.Bind(Slots(100, 103), 2);
  f.Advance();
  CHECK(f.Ended() == How::kCancelled);
}

TEST_CASE("slots stay by command, but for those that the target may have taken") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 109)).ok());
  f.Advance();
  f.mover.OnTransferred(f.Agree(Slots(100, 103)), Slots(100, 101), At({}));
  const absl::Status status = f.mover.Keep(Slots(101, 109), f.open).status();
  CHECK(std::string(status.message()) == "slot 101 is being taken by " + TestNode(2).ToHex());
  f.CarryOut(*f.mover.Keep(Slots(102, 109), f.open));
  CHECK(f.dropped == Slots(102, 109));
  CHECK(f.open.plan()->slots == Slots(100, 101));
}

TEST_CASE("a move ends when its target is forgotten, or when it cannot succeed any more") {
  Fixture f;
  REQUIRE(f.Move(Slots(100, 101)).ok());
  f.Advance();
  SECTION("the target is forgotten") {
    f.table.Edit(TestNode(8)).primary.reset();
    f.table.Remove(TestNode(2));
    f.Advance();
    CHECK(f.Ended() == How::kTargetGone);
  }
  SECTION("a third node owns a slot") {
    f.Bind(Slots(100, 100), 3);
    f.Advance();
    CHECK(f.Ended() == How::kLost);
  }
  SECTION("this node is a replica, and the slots are the successor's") {
    f.table.Edit(TestNode(1)).role = Role::kReplica;
    f.Bind(ViewBuilder::SlotsOf(1), 3);
    f.Advance();
    CHECK(f.Ended() == How::kLost);
  }
}

TEST_CASE("a move that cannot begin changes nothing") {
  Fixture f;
  std::string reason;
  SlotSet slots = Slots(100, 100);
  uint8_t to = 2;
  SECTION("this node is a replica") {
    f.table.Edit(TestNode(1)).role = Role::kReplica;
    reason = "this node is a replica";
  }
  SECTION("the target is this node") {
    to = 1;
    reason = "the target is this node";
  }
  SECTION("the target is unknown") {
    to = 9;
    reason = "unknown node " + TestNode(9).ToHex();
  }
  SECTION("the target is a replica") {
    to = 8;
    reason = "node " + TestNode(8).ToHex() + " is a replica, not a primary";
  }
  SECTION("another move is under way") {
    f.open.SetPlan(SlotMovePlan{TestNode(3), Slots(110, 110)});
    reason = "a move to " + TestNode(3).ToHex() + " is under way";
  }
  SECTION("somebody else owns a slot") {
    slots = Slots(199, 200);
    reason = "slot 200 is not owned by this node";
  }
  SECTION("a slot goes elsewhere") {
    f.open.Open(slots, {SlotMigration::kExporting, TestNode(3)});
    reason = "slot 100 is on its way to " + TestNode(3).ToHex();
  }
  const OpenSlots before = f.open;
  CHECK(std::string(f.Move(slots, to).message()) == reason);
  CHECK(f.open == before);
}

}  // namespace
}  // namespace clusterkit
