// Thousands of slots at once: how much work they are, and how many of them nobody serves.

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <variant>

#include "service/bytes.h"
#include "service/moving_slots.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

// The first shard gives `count` slots to the second.
struct ManySlots : MovingSlots {
  explicit ManySlots(uint16_t count)
      : slots(SlotSet::Of({SlotId{1000}, SlotId{static_cast<uint16_t>(999 + count)}})) {
    nodes.slots().Bind(slots, TestNode(1));
    source.machine.piece_bytes = 60000;
    source.copy.Write(Record::Kind::kPlan, {}, EncodePlan(slots, TestShard(2)));
  }
  // The target takes no slot.
  void LoseHandOffs() {
    lost = [](const CopyMessage& message) {
      const auto* offer = std::get_if<OfferMessage>(&message);
      return offer != nullptr && offer->stage != OfferMessage::Stage::kPlanned;
    };
  }
  size_t handed_off() const { return source.copy.ledger().handed_off().size(); }
  bool done() const { return source.copy.ledger().leaving().empty() && handed_off() == 0; }

  const SlotSet slots;
};

TEST_CASE("Thousands of small slots move in a few batches") {
  ManySlots f(2048);
  f.source.Write("small", SlotId{2000});
  int claims = 0;
  for (int round = 0; !f.done(); ++round) {
    REQUIRE(round < 60);
    const int owned = f.nodes.slots().CountOf(TestNode(2));
    f.Round();
    claims += f.nodes.slots().CountOf(TestNode(2)) != owned ? 1 : 0;
  }
  CHECK(claims <= 7);
  CHECK(f.Count<PartsMessage>() <= 7);
  CHECK(f.target.copy.ledger().taken() == f.slots);
  CHECK(f.target.machine.texts[2000] == "small");
}

TEST_CASE("No more small slots are without a server than a batch has") {
  ManySlots f(700);
  f.LoseHandOffs();
  for (int i = 0; i < 10; ++i) f.Round();
  CHECK(f.handed_off() == 496);
  CHECK(f.target.copy.ledger().arriving().size() == 496);
}

TEST_CASE("Busy slots are handed off a few at a time, however small they are") {
  ManySlots f(20);
  f.LoseHandOffs();
  f.target.safe = f.target.end();
  for (int i = 0; i < 5; ++i) f.Round();
  f.slots.ForEach([&](SlotId slot) {
    for (int i = 0; i < 30; ++i) f.source.Write("!", slot);
  });
  f.target.safe.reset();
  for (int i = 0; i < 5; ++i) f.Round();
  CHECK(f.handed_off() == 16);
}

TEST_CASE("Small slots get through to a target that has room for only a part of a batch") {
  ManySlots f(300);
  for (uint16_t slot = 5000; slot < 5900; ++slot) {
    f.target.copy.Write(Record::Kind::kCopy, SlotId{slot}, EncodeCopy({1, 1, {Epoch{1}, 1}}, ""));
  }
  for (int i = 0; i < 100 && !f.done(); ++i) f.Round();
  CHECK(f.done());
  CHECK(f.ends.size() > 1);  // It has hung up.
  CHECK(f.target.copy.ledger().arriving().size() == 900);
}

TEST_CASE("Many slots that were taken together are claimed together, unless that takes long") {
  MovingSlots f;
  const auto claim = [&](uint64_t safe, int64_t ms) {
    f.target.moves->Advance(f.As(2), safe, /*leased=*/true, At(absl::Milliseconds(ms)));
    return f.target.moves->Take().claim.value_or(SlotSet()).Count();
  };
  const int count = GENERATE(16, 17);
  for (SlotId slot{110}; slot.value < 110 + count; ++slot.value) {
    const OfferMessage offer{slot, 1, OfferMessage::Stage::kEmpty, {}};
    f.target.moves->arrivals.OnOffer(LinkId{9}, offer, f.As(2), At({}));
  }
  CHECK(claim(f.target.end() - 1, 0) == (count == 16 ? 15 : 0));
  SECTION("in time") { CHECK(claim(f.target.end(), 1) == count); }
  SECTION("late") { CHECK(claim(f.target.end() - 1, 20) == count - 1); }
}

// As the format says, from one slot after the other.
std::string EncodePlainly(const SlotLedger& ledger, uint16_t slots) {
  BytesWriter out;
  out.Number(ledger.arriving().size());
  for (const auto& [slot, arrival] : ledger.arriving()) {
    out.Number(slot.value);
    out.Number(arrival.number);
    out.Number(arrival.pieces);
    out.At(arrival.at);
  }
  for (uint16_t first = 0, end = 0, behind = 0; first < slots; first = end) {
    const auto entry = ledger.Find(SlotId{first});
    while (end < slots && ledger.Find(SlotId{end}) == entry) ++end;
    if (!entry) continue;
    out.Number(first - behind);
    out.Number(end - first);
    out.Number(entry->number);
    out.Number(static_cast<uint64_t>(entry->state));
    out.Id(entry->peer);
    behind = end;
  }
  return out.Take();
}

TEST_CASE("The text of a ledger follows each change, and a change leaves other slots alone") {
  constexpr uint16_t kSlots = 12;
  const uint32_t seed = GENERATE(range(0u, 30u));
  CAPTURE(seed);
  std::mt19937 random(seed);
  SlotLedger ledger;
  for (int step = 0; step < 100; ++step) {
    const SlotId slot{static_cast<uint16_t>(random() % kSlots)};
    const SlotLedger before = ledger;
    const uint64_t kind = random() % 8;
    if (kind == 0) ledger.Plan(Only(slot), TestShard(2));
    if (kind == 1) ledger.Plan(Only(slot), ShardId());
    if (kind == 2) ledger.HandOff(slot, 0);
    if (kind == 3) ledger.Drop(slot, 1);
    if (kind == 4) ledger.Take(slot, 1);
    if (kind > 4) ledger.Arrive(slot, {1, random() % 300, {Epoch{1}, 1}});
    bool alone = true;
    for (SlotId other; other.value < kSlots; ++other.value) {
      alone = alone && (other == slot || ledger.Find(other) == before.Find(other));
    }
    REQUIRE(alone);
    REQUIRE(ledger.Encode() == EncodePlainly(ledger, kSlots));
  }
}

}  // namespace
}  // namespace clusterkit
