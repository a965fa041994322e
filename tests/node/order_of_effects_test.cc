// What the outbox saves by itself, and that consequences follow the input that causes them.

#include <variant>

#include "node/core/node_core.h"
#include "support/catch.h"
#include "support/core_with_peers.h"

namespace clusterkit {
namespace {

TEST_CASE("a replica that learns another name of its shard syncs before it says so") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 1);
  CoreWithPeers replica(nodes, 9);
  Header primary = replica.HeaderOf(1);
  primary.shard.bytes.back() ^= 0xff;
  const int before = replica.synced_saves();
  replica.Hear(primary);
  CHECK(replica.core().view().self().shard == primary.shard);
  CHECK(replica.synced_saves() == before + 1);
}

TEST_CASE("a heartbeat is handled to its end before it changes the role of its receiver") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 1);
  CoreWithPeers primary(nodes, 1);
  const SlotSet slots = primary.core().view().slots().SlotsOf(TestNode(1));
  Heartbeat ping;
  ping.gossip.push_back(
      {.id = TestNode(7), .bus = {"10.0.0.7", 17000}, .client = {}, .pong_age = {}});
  primary.core().OnFrame(primary.LinkTo(9).value(),
                         Message{primary.ClaimOf(9, slots, Epoch{10}), ping}, primary.now());
  const Ready ready = primary.core().TakeReady();
  uint64_t added = 0, demoted = 0;
  for (const StampedEvent& stamped : ready.events) {
    if (std::holds_alternative<NodeAdded>(stamped.event)) added = stamped.number;
    const auto* role = std::get_if<RoleChanged>(&stamped.event);
    if (role != nullptr && role->id == TestNode(1)) demoted = stamped.number;
  }
  REQUIRE(added != 0);
  CHECK(demoted > added);
}

TEST_CASE("a replica syncs a config epoch that it was told to raise") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 1);
  CoreWithPeers replica(nodes, 9);
  const int before = replica.synced_saves();
  REQUIRE(replica
              .Do([](NodeCore& core, Instant now) {
                return core.BumpEpoch(now) ? absl::OkStatus() : absl::UnknownError("not raised");
              })
              .ok());
  CHECK(replica.synced_saves() == before + 1);
}

TEST_CASE("a message that makes a primary a replica gives it no slots") {
  ViewBuilder nodes(3);
  nodes.Replica(9, 1);
  CoreWithPeers target(nodes, 9);
  REQUIRE(target
              .Do([](NodeCore& core, Instant now) {
                return core.Failover(FailoverMode::kTakeover, now);
              })
              .ok());
  const SlotSet own = target.core().view().slots().SlotsOf(TestNode(9));
  const SlotSet moving = target.core().view().slots().SlotsOf(TestNode(2));
  REQUIRE(target.Do([&](NodeCore& core, Instant now) { return core.RemoveSlots(own, now); }).ok());
  target.Hear(2, SlotMoveStep{SlotMoveStep::Step::kOpen, moving});
  REQUIRE_FALSE(target.core().view().open_slots().HasNoMarks());
  Header successor = target.HeaderOf(2);
  successor.shard = target.core().view().self().shard;
  successor.term = Epoch{50};
  target.Hear(successor, SlotMoveStep{SlotMoveStep::Step::kTake, moving});
  CHECK(target.core().view().self().role == Role::kReplica);
  CHECK(target.core().view().self().slot_count == 0);
}

}  // namespace
}  // namespace clusterkit
