// Slots that go to shards which are lost, new, or about to be without slots.

#include <string>
#include <utility>
#include <variant>

#include "service/moving_slots.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

using State = SlotLedger::State;
using Fixture = MovingSlots;

// --- Shards that are lost ------------------------------------------------------------------------

TEST_CASE("A slot that waits for a shard without a living node is taken back if nobody has it") {
  Fixture f;
  f.nodes.Replica(9, /*of=*/2);
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  f.nodes[2].health = Health::kFail;
  f.nodes[9].health = Health::kPfail;  // Perhaps it lives.
  CHECK(f.source.moves->departures.TakeBack(NodeAssignment(f.nodes.As(1))).Empty());

  f.nodes[9].health = Health::kFail;
  CHECK(f.source.moves->departures.TakeBack(NodeAssignment(f.nodes.As(1))) == Only(kSlot));
  CHECK_FALSE(f.source.serves());  // The third shard is asked first.
  CHECK(f.RunUntil([&] { return f.source.serves(); }));
  // A late answer drops nothing.
  f.source.moves->departures.OnTaken(LinkId{1001}, {kSlot, 1});
  CHECK(f.source.text() == "data");
}

TEST_CASE("A slot that was taken back is claimed when no failover can hand it off again") {
  Fixture f;
  f.lost = [&](const CopyMessage& message) {
    return std::holds_alternative<TakenMessage>(message);
  };
  f.Plan();
  REQUIRE(f.RunUntil([&] { return f.nodes.As(1)->OwnerOf(kSlot)->id == TestNode(2); }));
  f.nodes[2].health = Health::kFail;
  f.source.safe = f.source.end();
  f.source.moves->departures.TakeBack(NodeAssignment(f.nodes.As(1)));
  CHECK(f.RunUntil([&] { return f.source.serves(); }));
  for (int i = 0; i < 5; ++i) f.Round();
  CHECK(f.nodes.As(1)->OwnerOf(kSlot)->id == TestNode(2));
  f.source.safe.reset();
  f.Round();
  CHECK(f.nodes.As(1)->OwnerOf(kSlot)->id == TestNode(1));
}

TEST_CASE("A slot that the lost shard has passed on is not taken back") {
  Fixture f;
  f.lost = [&](const CopyMessage& message) {
    return std::holds_alternative<TakenMessage>(message);
  };
  f.Plan();
  REQUIRE(f.RunUntil([&] { return f.Owns(f.target); }));
  f.Plan(kSlot, 2, 3);
  REQUIRE(f.RunUntil([&] { return f.Owns(f.third); }));
  f.third.Write("!");
  f.lost = [](const CopyMessage&) { return false; };
  f.nodes[2].health = Health::kFail;
  // The source has not heard of the new owner.
  f.nodes.slots().Bind(Only(kSlot), TestNode(2));
  CHECK(f.source.moves->departures.TakeBack(NodeAssignment(f.nodes.As(1))) == Only(kSlot));
  CHECK(f.RunUntilGone());
  CHECK(f.third.text() == "data!");
  CHECK(f.Owns(f.third));
}

TEST_CASE("A slot is not taken back while a living shard has not answered") {
  Fixture f;
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  f.nodes[2].health = Health::kFail;
  f.lost = [&](const CopyMessage& message) { return std::holds_alternative<HasMessage>(message); };
  CHECK(f.source.moves->departures.TakeBack(NodeAssignment(f.nodes.As(1))) == Only(kSlot));
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK_FALSE(f.source.serves());
}

// The source asks the third and the fourth shard for a slot, and their answers are late.
struct Recall : Fixture {
  Recall() {
    Plan();
    REQUIRE(RunUntil([&] { return !source.serves(); }));
    nodes[2].health = Health::kFail;
    lost = [this](const CopyMessage& message) {
      if (const auto* has = std::get_if<HasMessage>(&message)) answer = *has;
      return std::holds_alternative<HasMessage>(message);
    };
    CHECK(source.moves->departures.TakeBack(NodeAssignment(nodes.As(1))) == Only(kSlot));
    Round();
    Round();
  }
  void Hear(int from, const HasMessage& has) {
    for (const auto& [link, between] : ends) {
      if (between == std::pair(0, from - 1)) source.moves->departures.OnHas(link, has);
    }
  }
  HasMessage answer;  // The last one.
};

TEST_CASE("An answer from before another shard was lost does not bring a slot back") {
  Recall f;
  const HasMessage late = f.answer;
  f.nodes[4].health = Health::kFail;  // It may have passed the slot on to the third.
  f.Round();
  f.Hear(3, late);
  for (int i = 0; i < 5; ++i) f.Round();
  CHECK_FALSE(f.source.serves());
  f.Hear(3, f.answer);
  f.Round();
  CHECK(f.source.serves());
}

TEST_CASE("An answer from before a later owner was heard of does not bring a slot back") {
  Recall f;
  const HasMessage late = f.answer;
  HasMessage later = late;
  later.number = 9;
  f.Hear(4, later);
  f.Hear(3, late);
  f.Round();
  later.at = f.answer.at;
  f.Hear(4, later);
  for (int i = 0; i < 5; ++i) f.Round();
  CHECK_FALSE(f.source.serves());
  f.Hear(3, f.answer);
  f.Round();
  CHECK(f.source.serves());
  CHECK(f.source.entry()->number == 10);
}

TEST_CASE("A witness is not asked for a slot that is to come back") {
  Fixture f;
  f.nodes[9].id = TestNode(9);
  f.nodes[9].shard = TestShard(9);
  f.nodes[9].voting = Voting::kWitness;
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  f.nodes[2].health = Health::kFail;
  CHECK(f.source.moves->departures.TakeBack(NodeAssignment(f.nodes.As(1))) == Only(kSlot));
  CHECK(f.RunUntil([&] { return f.source.serves(); }));
}

// --- New shards ----------------------------------------------------------------------------------

TEST_CASE("A slot stays while the other shard has too few copies to take it") {
  Fixture f;
  f.source.Lead(1, /*min_copies=*/2);
  f.Plan();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.serves());
  f.nodes.Replica(9, /*of=*/2);
  CHECK(f.RunUntilGone());
}

TEST_CASE("A slot stays if the shard that it is to go to has given its last one away") {
  Fixture f;
  f.target.safe = f.target.end();
  f.Plan();
  for (int i = 0; i < 5; ++i) f.Round();
  REQUIRE(f.target.text() == "data");
  f.nodes.slots().Release(TestNode(2));
  f.nodes[2].slot_count = 0;
  f.target.safe.reset();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.serves());
}

TEST_CASE("A shard keeps its last slot while another one is on its way to it") {
  Fixture f;
  const SlotId last{250};
  f.nodes.slots().Release(TestNode(2));
  f.nodes.slots().Bind(Only(last), TestNode(2));
  f.source.safe = f.source.end();  // So that the copy is not complete.
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.target.copy.ledger().arriving().empty(); }));
  f.Plan(last, 2, 3);
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.target.copy.ledger().Serves(last));
  f.source.safe.reset();
  CHECK(f.RunUntilGone());
  CHECK(f.RunUntil([&] { return f.third.copy.ledger().Find(last).has_value(); }));
  CHECK(f.Owns(f.target));
}

TEST_CASE("Nothing is copied to a shard that has handed off its last slot") {
  Fixture f;
  const SlotId last{250};
  f.nodes.slots().Release(TestNode(2));
  f.nodes.slots().Bind(Only(last), TestNode(2));
  f.Plan(last, 2, 3);
  REQUIRE(f.RunUntil([&] {
    // The cluster does not hear of the new owner.
    if (!f.third.copy.ledger().Find(last)) f.third.safe = f.third.end();
    return f.third.copy.ledger().Find(last).has_value();
  }));
  f.Plan();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.serves());
  CHECK(f.target.copy.ledger().arriving().empty());
  const Position at{Epoch{1}, 1};
  f.target.moves->arrivals.OnParts(LinkId{1001}, {{{kSlot, 1, 1, {}, at, "data"}}},
                                   NodeAssignment(f.nodes.As(2)), At(f.now));
  CHECK(f.target.copy.ledger().arriving().empty());
}

TEST_CASE("Slots that wait for a lost shard do not keep others from going elsewhere") {
  Fixture f;
  f.source.machine.piece_bytes = 60000;
  for (uint16_t slot = 110; slot < 130; ++slot) {
    f.source.machine.texts[slot] = std::string(size_t{64} << 10, 'x');
    f.Plan(SlotId{slot});
  }
  f.lost = [](const CopyMessage& message) {
    const auto* offer = std::get_if<OfferMessage>(&message);
    return offer != nullptr && offer->stage != OfferMessage::Stage::kPlanned;
  };
  const SlotLedger& ledger = f.source.copy.ledger();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(ledger.handed_off().size() == 16);  // Nobody serves these.
  CHECK(ledger.leaving().size() == 4);
  f.lost = [](const CopyMessage&) { return false; };
  f.nodes[2].health = Health::kFail;
  f.Plan(kSlot, 1, 3);
  CHECK(f.RunUntilGone());
  CHECK(f.Owns(f.third));
}

TEST_CASE("A shard that cannot begin does not keep slots from going elsewhere") {
  Fixture f;
  f.nodes.slots().Release(TestNode(2));
  f.nodes[2].slot_count = 0;
  const SlotId first{110};
  f.source.Write("There is no empty one.", first);
  f.Plan(first);
  f.Plan(kSlot, 1, 3);
  CHECK(f.RunUntilGone());
  CHECK(f.source.copy.ledger().Serves(first));
}

TEST_CASE("A shard without slots begins with one in which there is nothing to lose") {
  Fixture f;
  f.nodes.slots().Release(TestNode(2));
  f.nodes[2].slot_count = 0;
  f.Plan();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.serves());
  const SlotId empty{151};
  f.Plan(empty);
  f.sent.clear();
  CHECK(f.RunUntil([&] { return !f.source.copy.ledger().Serves(empty); }));
  CHECK(f.source.serves());
  CHECK(f.RunUntil([&] { return f.target.copy.ledger().Find(empty).has_value(); }));
}

TEST_CASE("A first slot that cannot be copied for a while is offered as empty afterwards") {
  Fixture f;
  f.source.machine.texts.clear();
  f.nodes.slots().Release(TestNode(2));
  f.nodes[2].slot_count = 0;
  // A shard without a log answers no other offer.
  f.lost = [](const CopyMessage& message) {
    const auto* offer = std::get_if<OfferMessage>(&message);
    return offer != nullptr && offer->stage != OfferMessage::Stage::kEmpty;
  };
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  f.source.machine.uncopyable = true;
  const auto taken = [&] { return f.Owns(f.target); };
  CHECK_FALSE(f.RunUntil(taken));
  f.source.machine.uncopyable = false;
  CHECK(f.RunUntil(taken));
}

TEST_CASE("A new shard keeps what was written to its first slot before its log took the slot") {
  Fixture f;
  f.target.Write("new");
  if (GENERATE(false, true)) f.Plan(kSlot, /*from=*/2, /*to=*/3);
  const OfferMessage offer{kSlot, 1, OfferMessage::Stage::kEmpty, {}};
  f.target.moves->arrivals.OnOffer(LinkId{9}, offer, NodeAssignment(f.nodes.As(2)), true, At({}));
  CHECK(f.target.text() == "new");
  CHECK(f.target.entry()->number == 1);
}

}  // namespace
}  // namespace clusterkit
