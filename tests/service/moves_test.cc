// How slots go from one shard to another: one test for each rule.

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "service/moving_slots.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

using State = SlotLedger::State;
using Fixture = MovingSlots;

TEST_CASE("A slot moves with its data while clients write, and one shard serves it at a time") {
  Fixture f;
  f.Plan();
  std::string expected = "data";
  for (int i = 0; f.source.serves(); ++i) {
    REQUIRE(i < 50);
    CHECK_FALSE(f.Owns(f.target));
    expected += std::to_string(i);
    f.source.Write(std::to_string(i));
    f.Round();
  }
  CHECK(f.RunUntilGone());
  CHECK(f.target.text() == expected);
  CHECK(f.Owns(f.target));
  CHECK(f.source.text().empty());
  CHECK(f.nodes.As(1)->OwnerOf(kSlot)->id == TestNode(2));
}

TEST_CASE("A slot is handed off when the target has all of it but the last changes") {
  Fixture f;
  f.target.safe = f.target.end();  // What comes does not reach all copies there.
  f.Plan();
  for (int i = 0; i < 5; ++i) f.Round();
  CHECK(f.target.text() == "data");
  CHECK(f.source.serves());
  CHECK(f.target.moves->awaited() > 0);
  f.target.safe.reset();
  CHECK(f.RunUntilGone());
}

TEST_CASE("A target gets no more small writes with large changes than its disk may lag by") {
  Fixture f;
  f.source.machine.on_disk = true;
  f.source.machine.bytes_per_change = 1 << 20;
  f.source.copy.Clear(ShardId(), 1);
  f.source.Lead(5);
  f.source.Write("data");
  f.target.safe = f.target.end();
  f.Plan();
  REQUIRE(f.RunUntil([&] { return f.target.text() == "data"; }));
  for (int i = 0; i < 100; ++i) f.source.Write("x");
  for (int i = 0; i < 3; ++i) f.Round();
  CHECK(f.target.machine.applied == 16);
  f.target.safe.reset();
  CHECK(f.RunUntilGone());
  CHECK(f.target.machine.applied == 100);
}

TEST_CASE("A copy of the target's shard that hangs is waited for though the source has hung up") {
  Fixture f;
  f.target.safe = f.target.end();
  f.Plan();
  REQUIRE(f.RunUntil([&] { return f.target.text() == "data"; }));
  f.lost = [](const CopyMessage&) { return true; };
  f.HangUp(f.ends.begin()->first);
  f.Round();
  CHECK(f.target.moves->awaited() == f.target.end());
}

TEST_CASE("The source bears with a target that has to leave out a copy first") {
  Fixture f;
  f.target.safe = f.target.end();
  f.Plan();
  for (int i = 0; i < 20; ++i) f.Round();  // 5 s.
  f.target.safe.reset();
  CHECK(f.RunUntilGone());
  CHECK(f.ends.size() == 1);
}

TEST_CASE("A link on which no offer is answered is replaced") {
  Fixture f;
  f.lost = [&](const CopyMessage&) { return f.ends.size() == 1; };
  f.Plan();
  CHECK(f.RunUntilGone());
}

TEST_CASE("The target takes a slot when no failover can take back that it was handed off") {
  Fixture f;
  f.Plan();
  REQUIRE(f.RunUntil([&] {
    if (f.source.serves()) f.source.safe = f.source.end();
    return !f.source.serves();
  }));
  CHECK(f.source.safe < f.source.end());
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK_FALSE(f.Owns(f.target));
  CHECK(f.source.moves->awaited() == f.source.end());
  f.source.safe.reset();
  CHECK(f.RunUntilGone());
}

TEST_CASE("A slot is served again if copies are missing before its hand-off was safe") {
  Fixture f;
  f.Plan();
  REQUIRE(f.RunUntil([&] {
    if (f.source.serves()) f.source.safe = f.source.end();
    return !f.source.serves();
  }));
  f.nodes.copies = std::make_shared<ShardCopies>();
  f.nodes.copies->state = ShardCopies::State::kTooFew;
  f.Round();
  CHECK(f.source.serves());
  f.source.safe.reset();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.serves());  // And nothing is handed off.
  f.nodes.copies.reset();
  CHECK(f.RunUntilGone());
  CHECK(f.target.text() == "data");
}

TEST_CASE("The target gets no change that a failover can take back") {
  Fixture f;
  f.Plan();
  f.source.safe = f.source.end();
  f.source.Write("lost");
  for (int i = 0; i < 5; ++i) f.Round();
  // It may have come with the copy, but then that copy counts for nothing yet.
  for (const auto& [slot, arrival] : f.target.copy.ledger().arriving()) CHECK(arrival.pieces > 0);
  CHECK(f.source.serves());
  f.source.safe.reset();
  f.Round();
  f.source.safe = f.source.end();
  f.source.Write("!");
  f.Round();
  f.Round();
  CHECK(f.target.text() == "datalost");
}

TEST_CASE("The source drops its data when no failover can take back that the slot was taken") {
  Fixture f;
  f.Plan();
  REQUIRE(f.RunUntil([&] {
    if (!f.Owns(f.target)) f.target.safe = f.target.end();
    return f.Owns(f.target);
  }));
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.text() == "data");
  CHECK(f.nodes.As(1)->OwnerOf(kSlot)->id == TestNode(1));  // And nobody claims it.
  f.target.safe.reset();
  CHECK(f.RunUntilGone());
}

TEST_CASE("The source asks again if it does not hear that its slot was taken") {
  Fixture f;
  f.Plan();
  int told = 0;
  f.lost = [&](const CopyMessage& message) {
    return std::holds_alternative<TakenMessage>(message) && ++told < 3;
  };
  CHECK(f.RunUntilGone());
  CHECK(told == 3);
  CHECK(f.target.text() == "data");
}

TEST_CASE("An old offer changes nothing, and is answered") {
  Fixture f;
  f.Plan();
  REQUIRE(f.RunUntilGone());
  f.target.Write("!");
  std::vector<CopyMessage> old = std::exchange(f.sent, {});
  const LinkId link{1001};
  const auto again = [&] {
    for (const CopyMessage& message : old) {
      if (std::holds_alternative<OfferMessage>(message)) f.Carry(f.source, link, message);
    }
    f.Round();
  };
  again();
  CHECK(f.target.text() == "data!");
  CHECK(f.Count<TakenMessage>() > 0);
  // Nor does it when the slot has gone on.
  f.Plan(kSlot, 2, 3);
  REQUIRE(f.RunUntil([&] { return f.target.entry()->state == State::kGone; }));
  again();
  CHECK_FALSE(f.Owns(f.target));
  CHECK(f.third.text() == "data!");
}

TEST_CASE("Whoever leads the source next copies only what the target lacks") {
  Fixture f;
  f.source.machine.texts[kSlot.value] = std::string(1000, 'x');
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  f.source.Lead(5);
  f.sent.clear();
  CHECK(f.RunUntilGone());
  CHECK(f.Count<PartsMessage>() == 0);
  CHECK(f.target.text().size() == 1000);
}

TEST_CASE("A successor sends the changes that its predecessor did not") {
  Fixture f;
  f.Plan();
  f.target.safe = f.target.end();  // So that the slot is not handed off.
  for (int i = 0; i < 5; ++i) f.Round();
  REQUIRE(f.target.text() == "data");
  f.source.Write("!");
  f.source.Lead(5);
  f.source.Write("?");
  f.target.safe.reset();
  CHECK(f.RunUntilGone());
  CHECK(f.target.text() == "data!?");
}

TEST_CASE("A slot with too large a piece stays, however soon its move is planned again") {
  Fixture f;
  f.source.machine.piece_bytes = kMostPieceBytes + 1;
  f.source.machine.texts[kSlot.value] = std::string(kMostPieceBytes + 10, 'x');
  for (int round = 0; round < 30; ++round) {
    f.Plan();
    f.Round();
    REQUIRE(f.source.serves());
  }
  CHECK(f.source.machine.given > kMostPieceBytes);
  CHECK(f.source.text().size() == kMostPieceBytes + 10);
}

TEST_CASE("A target whose leader was replaced in the middle of a copy gets it from the beginning") {
  Fixture f;
  f.source.machine.texts[kSlot.value] = std::string(1000000, 'x');
  f.source.machine.piece_bytes = 60000;
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.target.text().empty(); }));
  CHECK(f.target.text().size() < 1000000);  // No more than it confirms.
  f.target.Lead(5);
  CHECK_FALSE(f.target.serves());
  CHECK(f.RunUntilGone());
  CHECK(f.target.text().size() == 1000000);
}

TEST_CASE("Parts that do not follow each other are not taken") {
  Fixture f;
  f.Plan();
  int parts = 0;
  f.lost = [&](const CopyMessage& message) {
    return std::holds_alternative<PartsMessage>(message) && ++parts == 1;
  };
  f.source.machine.texts[kSlot.value] = std::string(200000, 'x');
  f.source.machine.piece_bytes = 60000;
  CHECK(f.RunUntilGone());
  CHECK(f.target.text().size() == 200000);
}

TEST_CASE("A leader that was replaced does not disturb the copy of its successor") {
  Fixture f;
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  const Position old{Epoch{1}, 1};
  f.target.moves->arrivals.OnParts(LinkId{1001}, {{{kSlot, 1, 1, {}, old, "old"}}}, f.As(2),
                                   At(f.now));
  CHECK(f.target.text() == "data");
}

TEST_CASE("A slot that waits to hear that it was taken is not replaced") {
  Fixture f;
  f.Plan();
  f.lost = [&](const CopyMessage& message) {
    return std::holds_alternative<TakenMessage>(message);
  };
  REQUIRE(f.RunUntil([&] { return f.Owns(f.target); }));
  f.Plan(kSlot, 2, 1);  // It is to go back at once.
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.text() == "data");
  CHECK(f.target.serves());
  f.lost = [](const CopyMessage&) { return false; };
  CHECK(f.RunUntil([&] { return f.Owns(f.source); }));
  CHECK(f.source.text() == "data");
}

TEST_CASE("A slot whose changes outrun the copy is handed off before it is complete") {
  Fixture f;
  std::destroy_at(&f.source.copy);
  std::construct_at(&f.source.copy, &f.source.machine, 1, size_t{100} << 20);
  f.source.copy.Adopt();
  f.source.Lead(1);
  f.source.machine.texts[kSlot.value] = std::string(10000000, 'x');
  f.source.machine.piece_bytes = 60000;
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.target.text().empty(); }));
  f.source.Write(std::string(33 << 20, 'y'));
  f.Round();
  CHECK_FALSE(f.source.serves());
  CHECK(f.target.text().size() < 10000000);
  for (int i = 0; i < 200 && !f.Owns(f.target); ++i) f.Round();
  CHECK(f.target.text() == f.source.text());
}

TEST_CASE("A slot is handed off only when the other shard has confirmed a part of it") {
  Fixture f;
  std::destroy_at(&f.source.copy);
  std::construct_at(&f.source.copy, &f.source.machine, 1, size_t{100} << 20);
  f.source.copy.Adopt();
  f.source.Lead(1);
  f.target.safe = f.target.end();
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.target.text().empty(); }));
  f.source.safe = f.source.end();  // So that no change is sent.
  f.source.Write(std::string(33 << 20, 'y'));
  f.Round();
  CHECK(f.source.serves());
  f.target.safe.reset();
  f.Round();
  f.Round();
  CHECK_FALSE(f.source.serves());
}

TEST_CASE("Changes that wait for all slots that leave are bounded in total") {
  Fixture f;
  std::destroy_at(&f.source.copy);
  std::construct_at(&f.source.copy, &f.source.machine, 1, size_t{100} << 20);
  f.source.copy.Adopt();
  f.source.Lead(1);
  const SlotId slots[] = {SlotId{110}, SlotId{120}, kSlot};
  f.target.safe = f.target.end();  // So that none is handed off.
  for (const SlotId slot : slots) f.Plan(slot);
  for (int i = 0; i < 5; ++i) f.Round();
  f.source.safe = f.source.end();  // So that no change is sent.
  const std::string large(size_t{25} << 20, 'x');
  for (const SlotId slot : slots) f.source.Write(large, slot);
  f.Round();
  CHECK(f.source.moves->departures.streams().bytes_waiting() > large.size());
  CHECK(f.source.moves->departures.streams().bytes_waiting() < size_t{64} << 20);
  f.source.safe.reset();
  f.target.safe.reset();
  CHECK(f.RunUntilGone());
  CHECK(f.target.text().size() == large.size() + 4);
}

TEST_CASE("Whoever leads the target next claims what the log owns") {
  Fixture f;
  f.Plan();
  f.lost = [&](const CopyMessage& message) {
    return std::holds_alternative<TakenMessage>(message);
  };
  REQUIRE(f.RunUntil([&] { return f.Owns(f.target); }));
  f.target.Lead(5);
  f.Round();
  CHECK(f.nodes.As(1)->OwnerOf(kSlot)->id == TestNode(2));
  // Somebody who had not heard of it took the slot back.
  f.nodes.slots().Bind(Only(kSlot), TestNode(1));
  f.Round();
  f.Round();
  CHECK(f.nodes.As(1)->OwnerOf(kSlot)->id == TestNode(2));
}

TEST_CASE("A move can be called off until the slot was handed off, and the target forgets it") {
  Fixture f;
  f.target.safe = f.target.end();
  f.Plan();
  for (int i = 0; i < 5; ++i) f.Round();
  CHECK(f.target.text() == "data");
  f.Plan(kSlot, 1, 0);
  CHECK_FALSE(f.source.entry());
  f.target.safe.reset();
  f.now += absl::Minutes(1);
  f.Round();
  f.Round();
  CHECK(f.target.text().empty());
  CHECK(f.target.copy.ledger().arriving().empty());

  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  f.Plan(kSlot, 1, 0);
  CHECK(f.source.entry()->state == State::kHandedOff);
}

TEST_CASE("A slot that a recovery gives to the target while it comes begins without data there") {
  Fixture f;
  f.target.safe = f.target.end();
  f.Plan();
  for (int i = 0; i < 5; ++i) f.Round();
  CHECK_FALSE(f.target.serves());
  f.nodes.slots().Bind(Only(kSlot), TestNode(2));
  f.Round();
  CHECK(f.target.serves());
  CHECK(f.target.text().empty());
}

TEST_CASE("A shard that knows a slot from long ago takes it from an owner who does not") {
  Fixture f;
  f.target.copy.Write(Record::Kind::kTake, kSlot, EncodeTake(7, true));
  f.target.copy.Write(Record::Kind::kPlan, kSlot, EncodePlan(Only(kSlot), TestShard(3)));
  f.target.copy.Write(Record::Kind::kHandOff, kSlot, EncodeMove(8));
  f.target.copy.Write(Record::Kind::kDrop, kSlot, EncodeMove(8));
  f.Plan();
  REQUIRE(f.RunUntilGone());
  CHECK(f.Owns(f.target));
  CHECK(f.target.text() == "data");
}

TEST_CASE("A slot with a piece that is too large to move stays") {
  Fixture f;
  f.source.machine.texts[kSlot.value] = std::string(size_t{9} << 20, 'x');
  f.source.machine.piece_bytes = size_t{9} << 20;
  f.Plan();
  CHECK(f.RunUntil([&] { return f.source.copy.ledger().leaving().empty(); }));
  CHECK(f.source.serves());
}

TEST_CASE("A slot that cannot be copied harms no copy, also after its hand-off") {
  Fixture f;
  f.source.machine.uncopyable = true;
  f.Plan();
  const bool handed_off = GENERATE(false, true);
  if (handed_off) f.source.copy.Write(Record::Kind::kHandOff, kSlot, EncodeMove(1));
  CHECK_FALSE(f.RunUntilGone());
  CHECK(f.source.copy.health().ok());
  CHECK(f.source.serves() == !handed_off);
  f.source.machine.uncopyable = false;
  if (!handed_off) f.Plan();
  CHECK(f.RunUntilGone());
  CHECK(f.target.text() == "data");
}

TEST_CASE("A slot stays while the other shard has too few copies to take it") {
  Fixture f;
  f.min_copies = 2;
  f.Plan();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.source.serves());
  f.online = 2;
  CHECK(f.RunUntilGone());
}

TEST_CASE("A slot that waits for a lost shard is served again once it is exported no more") {
  Fixture f;
  f.Plan();
  REQUIRE(f.RunUntil([&] { return !f.source.serves(); }));
  f.nodes[2].health = Health::kFail;
  CHECK_FALSE(f.RunUntil([&] { return f.source.serves(); }));
  f.exports = false;
  CHECK(f.RunUntil([&] { return f.source.serves(); }));
  // A late answer drops nothing.
  f.source.moves->departures.OnTaken(LinkId{1001}, {kSlot, 1});
  f.Round();
  CHECK(f.source.text() == "data");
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

TEST_CASE("A ledger is the same after it was written and read, and refuses what is none") {
  SlotLedger ledger;
  ledger.Plan(SlotSet::Of({SlotId{5}, SlotId{9}}), TestShard(2));
  ledger.HandOff(SlotId{6}, 0);
  ledger.HandOff(SlotId{7}, 0);
  CHECK(ledger.Drop(SlotId{7}, 1));
  CHECK(ledger.Take(SlotId{16383}, 3));
  ledger.Arrive(SlotId{100}, {4, 2, {Epoch{3}, 99}});
  const std::string text = ledger.Encode();
  SlotLedger read;
  REQUIRE(read.Decode(text));
  CHECK(read == ledger);
  CHECK(read.leaving() == ledger.leaving());
  CHECK(read.handed_off() == ledger.handed_off());
  CHECK(read.taken() == ledger.taken());
  CHECK_FALSE(read.Serves(SlotId{100}));
  CHECK_FALSE(read.Decode(text.substr(0, text.size() - 1)));
  CHECK(read == SlotLedger());
  CHECK_FALSE(read.Decode(std::string("\x00\x00\xff\xff\xff\x7f\x01\x00", 8)));
  CHECK_FALSE(read.Decode(std::string("\x05\x00", 2)));
}

}  // namespace
}  // namespace clusterkit
