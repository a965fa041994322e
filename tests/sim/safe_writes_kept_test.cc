// Where safe writes are looked for, and how far each excuse for their loss reaches.

#include "sim/checkers/safe_writes_kept.h"

#include "sim/checkers/restored_file.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::sim {
namespace {

SlotSet Slots(int shard) { return ViewBuilder::SlotsOf(shard); }

// Each term has a node of its own.
SafeWritesKept::Primary Leads(uint8_t shard, uint8_t term, const Lineage& data,
                              bool tainted = false) {
  return {TestNode(term), TestShard(shard), Slots(shard), {Epoch{term}, 1, {}, tainted}, data};
}

TEST_CASE("safe writes are looked for at the shard that owns their slots") {
  SafeWritesKept checker;
  const auto source = Leads(1, 1, {{1, 0, 100}});
  checker.OnAcknowledged(source);
  auto taker = Leads(2, 2, {{2, 0, 100}});
  taker.slots.Add(Slots(1));
  size_t broken = 1;
  Excuses excuses;

  SECTION("which took the slots") {}
  SECTION("which got the slots by a migration") {
    checker.OnMigrated(source, TestShard(2));
    broken = 0;
  }
  SECTION("which got them from a source that lacked writes") {
    checker.OnMigrated(Leads(1, 1, {{1, 0, 50}}), TestShard(2));
  }
  SECTION("which is excused for these slots") {
    checker.OnReassigned(Slots(1), "taken");
    broken = 0;
    excuses = {"taken"};
  }
  SECTION("which is excused for other slots") { checker.OnReassigned(Slots(3), "taken"); }
  checker.AtRest(taker);
  CHECK(checker.violations().size() == broken);
  CHECK(checker.excuses() == excuses);
}

TEST_CASE("a replaced primary may acknowledge late, also for slots that have moved on since") {
  SafeWritesKept checker;
  const bool replaced = GENERATE(true, false);
  checker.OnAcknowledged(Leads(1, 1, {{1, 0, 90}}));
  if (replaced) checker.OnAcknowledged(Leads(1, 2, {{1, 0, 100}, {2, 100, 110}}));
  auto taker = Leads(2, 3, {{1, 0, 100}, {2, 100, 110}, {3, 110, 120}});
  taker.slots.Add(Slots(1));
  checker.OnAcknowledged(taker);
  checker.OnAcknowledged(Leads(1, 1, {{1, 0, 100}}));
  CHECK(checker.violations().size() == (replaced ? 0 : 1));
  // What the successors lack is still missed.
  checker.OnAcknowledged(Leads(1, 1, {{1, 0, 105}}));
  checker.AtRest(taker);
  CHECK(checker.violations().size() == (replaced ? 1 : 2));
}

TEST_CASE("a replaced primary must have the writes of other shards from before its replacement") {
  SafeWritesKept checker;
  checker.OnAcknowledged(Leads(1, 1, {{1, 0, 100}}));
  checker.OnAcknowledged(Leads(2, 2, {{2, 0, 100}}));
  checker.OnAcknowledged(Leads(1, 4, {{1, 0, 100}, {3, 100, 110}, {4, 110, 120}}));
  auto late = Leads(1, 3, {{1, 0, 100}, {3, 100, 110}});
  late.slots.Add(Slots(2));
  checker.OnAcknowledged(late);
  CHECK(checker.violations().size() == 1);
}

TEST_CASE("a taint excuses only the safe writes before it") {
  SafeWritesKept checker;
  checker.OnAcknowledged(Leads(1, 1, {{1, 0, 100}}));
  checker.OnAcknowledged(Leads(1, 2, {{1, 0, 50}, {2, 50, 80}}, /*tainted=*/true));
  CHECK(checker.violations().empty());
  CHECK(checker.excuses() == Excuses{"taint"});
  checker.OnAcknowledged(Leads(1, 3, {{1, 0, 50}, {3, 50, 60}}, /*tainted=*/true));
  CHECK(checker.violations().size() == 1);
}

TEST_CASE("an overrule excuses only the earlier safe writes of its shard") {
  SafeWritesKept checker;
  checker.OnAcknowledged(Leads(1, 1, {{1, 0, 100}}));
  checker.OnAcknowledged(Leads(2, 2, {{2, 0, 100}}));
  checker.OnOverruled(TestShard(1));
  CHECK(checker.excuses().empty());
  checker.OnAcknowledged(Leads(1, 3, {{3, 0, 10}}));
  CHECK(checker.violations().empty());
  CHECK(checker.excuses() == Excuses{"overrule"});
  SECTION("not later ones") { checker.AtRest(Leads(1, 4, {})); }
  SECTION("not those of another shard") { checker.AtRest(Leads(2, 4, {})); }
  CHECK(checker.violations().size() == 1);
}

TEST_CASE("a restored file excuses only the safe writes that rested on what it lost") {
  PersistentState old;
  old.self = TestNode(9);
  old.nodes.emplace_back().id = TestNode(1);
  old.nodes.back().shard = TestShard(1);
  old.slots.Bind(Slots(1), TestNode(1));
  old.ledger.emplace().votes.push_back({TestShard(1), Epoch{1}, TestNode(1), {Epoch{1}, 1}});
  PersistentState last = old;
  last.current_epoch = Epoch{7};
  CHECK(PromisesLost(last, old).empty());
  last.ledger->votes[0].copies.version = 2;
  const std::vector<LostPromise> lost = PromisesLost(last, old);
  REQUIRE(lost.size() == 1);

  SafeWritesKept checker;
  checker.OnAcknowledged(Leads(1, 1, {{1, 0, 100}}));
  checker.OnAcknowledged(Leads(2, 2, {{2, 0, 100}}));
  checker.OnRestored(lost[0]);
  checker.OnAcknowledged(Leads(1, 3, {{3, 0, 10}}));
  CHECK(checker.violations().empty());
  CHECK(checker.excuses() == Excuses{"restore"});
  SECTION("not those under a later set") { checker.AtRest(Leads(1, 4, {})); }
  SECTION("not those of another shard") { checker.AtRest(Leads(2, 4, {})); }
  CHECK(checker.violations().size() == 1);
}

}  // namespace
}  // namespace clusterkit::sim
