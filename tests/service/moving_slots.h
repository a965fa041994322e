// Shards whose leaders give each other slots, without a network.

#ifndef CLUSTERKIT_TESTS_SERVICE_MOVING_SLOTS_H_
#define CLUSTERKIT_TESTS_SERVICE_MOVING_SLOTS_H_

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "service/splits/slot_moves.h"
#include "service/storage/shard_copy.h"
#include "service/storage/slot_ledger.h"
#include "service/text_machine.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {

inline constexpr SlotId kSlot{150};  // Of shard 1.

inline SlotSet Only(SlotId slot) {
  SlotSet set;
  set.Add(slot);
  return set;
}

// The primary of a shard.
struct TestLeader {
  explicit TestLeader(uint8_t name) : name(name), copy(&machine, name, size_t{1} << 20) {
    machine.piece_bytes = 3;
    copy.Adopt();
    Lead(name);
  }
  // In this node, or in a successor with the same log.
  void Lead(uint64_t term) {
    REQUIRE(copy.Lead(Epoch{term}));
    moves.emplace(&copy, [this] { return LinkId{name * 1000u + ++links}; });
  }
  std::string Write(const std::string& text, SlotId slot = kSlot) {
    return copy.Execute(slot, text).value();
  }
  std::optional<SlotLedger::Entry> entry() const { return copy.ledger().Find(kSlot); }
  bool serves() const { return copy.ledger().Serves(kSlot); }
  uint64_t end() const { return copy.log().end().offset; }
  const std::string& text() { return machine.texts[kSlot.value]; }

  uint8_t name;
  TextMachine machine;
  ShardCopy copy;
  std::optional<SlotMoves> moves;
  uint64_t links = 0;
  std::optional<uint64_t> safe;  // All records are, if not said otherwise.
};

// Four shards that know each other.
struct MovingSlots {
  ViewBuilder nodes{4};
  std::array<TestLeader, 4> leaders = {TestLeader(1), TestLeader(2), TestLeader(3), TestLeader(4)};
  TestLeader &source = leaders[0], &target = leaders[1], &third = leaders[2];
  std::map<LinkId, std::pair<int, int>> ends;  // Who dialled whom.
  std::function<bool(const CopyMessage&)> lost = [](const CopyMessage&) { return false; };
  std::vector<CopyMessage> sent;
  absl::Duration now;
  uint64_t version = 0;
  int min_copies = 1, online = 1;  // Of each shard.
  bool exports = true;

  MovingSlots() {
    for (uint8_t n : {1, 2, 3, 4}) nodes[n].client = {"10.0.0.1", n};
    source.Write("data");
  }
  void Plan(SlotId slot = kSlot, uint8_t from = 1, uint8_t to = 2) {
    leaders[from - 1].copy.Write(Record::Kind::kPlan, {}, EncodePlan(Only(slot), TestShard(to)));
  }
  // What the metadata would say to a leader. It exports each slot whose move the log has planned.
  ShardAssignment As(uint8_t name) {
    ShardAssignment assigned;
    const auto view = nodes.As(name);
    static_cast<ShardMembers&>(assigned) = ShardMembers::Of(*view);
    assigned.version = ++version;
    assigned.recorded_min_copies = min_copies;
    assigned.copies = {view, &view->copies()};
    assigned.lease = std::make_shared<ServeLease>();
    assigned.slots = view->slots().SlotsOf(TestNode(name));
    assigned.slot_count = assigned.slots.Count();
    const SlotLedger& ledger = leaders[name - 1].copy.ledger();
    for (const TestLeader& leader : leaders) {
      const NodeView& node = nodes[leader.name];
      const bool lives = node.health != Health::kFail;
      assigned.relatives.push_back({node.shard, view->slots().SlotsOf(node.id), node.id,
                                    node.client, node.health, lives, lives ? online : 0});
      metadata::Export& exported = assigned.exports.emplace_back(node.shard);
      assigned.slots.ForEach([&](SlotId slot) {
        const std::optional<SlotLedger::Entry> entry = ledger.Find(slot);
        if (exports && entry && entry->peer == node.shard) exported.slots.Add(slot);
      });
    }
    return assigned;
  }
  void HangUp(LinkId link) {
    const auto [from, to] = ends.at(link);
    for (const int end : {from, to}) {
      leaders[end].moves->departures.targets().OnLinkDown(link);
      leaders[end].moves->arrivals.OnLinkDown(link);
    }
  }
  // Each leader does what is to be done, and hears what the others said.
  void Round() {
    now += absl::Milliseconds(250);
    for (TestLeader& leader : leaders) {
      const auto view = nodes.As(leader.name);
      if (view->self().health == Health::kFail) continue;
      leader.moves->Advance(As(leader.name), leader.safe.value_or(leader.end()),
                            /*leased=*/true, At(now));
      MoveEffects effects = leader.moves->Take();
      for (const LinkId link : effects.hang_up) HangUp(link);
      for (const MoveEffects::Dial& dial : effects.dial) {
        ends[dial.link] = {leader.name - 1, dial.to.port - 1};
        if (nodes[static_cast<uint8_t>(dial.to.port)].health == Health::kOnline) {
          leader.moves->departures.targets().OnLinkUp(dial.link);
        }
      }
      if (effects.claim) nodes.slots().Bind(*effects.claim, TestNode(leader.name));
      for (const auto& [link, message] : effects.send) Carry(leader, link, message);
    }
  }
  void Carry(const TestLeader& from, LinkId link, const CopyMessage& message) {
    sent.push_back(message);
    const auto [dialled, answers] = ends.at(link);
    SlotMoves& to = *leaders[dialled == from.name - 1 ? answers : dialled].moves;
    const auto name = static_cast<uint8_t>(dialled == from.name - 1 ? answers + 1 : dialled + 1);
    if (nodes[name].health == Health::kFail || lost(message)) return;
    const CopyMessage arrived = DecodeCopyMessage(EncodeCopyMessage(message)).value();
    if (const auto* offer = std::get_if<OfferMessage>(&arrived)) {
      to.arrivals.OnOffer(link, *offer, As(name), At(now));
    } else if (const auto* parts = std::get_if<PartsMessage>(&arrived)) {
      to.arrivals.OnParts(link, *parts, As(name), At(now));
    } else if (const auto* has = std::get_if<HasMessage>(&arrived)) {
      to.departures.OnHas(link, *has);
    } else if (const auto* confirm = std::get_if<ConfirmMessage>(&arrived)) {
      to.departures.OnConfirm(link, *confirm, At(now));
    } else {
      to.departures.OnTaken(link, std::get<TakenMessage>(arrived));
    }
  }
  bool RunUntil(const std::function<bool()>& done) {
    for (int i = 0; i < 60 && !done(); ++i) {
      Round();
      // No client can find two.
      int owners = source.serves() && !source.entry() ? 1 : 0;
      for (const TestLeader& leader : leaders) {
        owners += Owns(leader) && nodes[leader.name].health == Health::kOnline ? 1 : 0;
      }
      CHECK(owners <= 1);
    }
    return done();
  }
  bool RunUntilGone() {
    return RunUntil(
        [this] { return source.entry() && source.entry()->state == SlotLedger::State::kGone; });
  }
  template <typename Message>
  int Count() const {
    return static_cast<int>(std::count_if(sent.begin(), sent.end(), [](const CopyMessage& message) {
      return std::holds_alternative<Message>(message);
    }));
  }
  bool Owns(const TestLeader& leader) const {
    const auto entry = leader.entry();
    return entry && (entry->state == SlotLedger::State::kOwned ||
                     entry->state == SlotLedger::State::kLeaving);
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SERVICE_MOVING_SLOTS_H_
