// Which in-sync sets a record begins with, at the switch and in a new generation.

#include "bare_node/gossip/switch.h"

#include "controller/recovery.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

using Seals = absl::btree_map<NodeId, Seal>;

CopySet SetOf(uint64_t version, uint8_t replica) {
  return {{4}, version, {CopyOf(1), CopyOf(replica)}};
}

Seal Holding(const CopySet& set, bool admitted) {
  Seal seal;
  seal.admitted = admitted;
  seal.sets.push_back({Shard(1), set});
  return seal;
}

CopySet SetAfterSwitch(const Seals& seals, size_t old_voters) {
  return InForce(*TwoShards().content, seals, old_voters).Find(Shard(1))->in_sync;
}

TEST_CASE("the greatest set of half of the old voters comes into force") {
  const Seals seals{{Node(2), Holding(SetOf(1, 2), true)},
                    {Node(3), Holding(SetOf(2, 3), true)},
                    {Node(4), Holding(SetOf(1, 2), false)}};
  CHECK(SetAfterSwitch(seals, 4) == SetOf(2, 3));
  CHECK_FALSE(SetAfterSwitch(seals, 5).AdmitsCopyAt(Node(1)));
}

TEST_CASE("the record outranks what a node that was left out of the switch may have won") {
  Content first = *TwoShards().content;
  CHECK(InForce(first, {}, 3).Find(Shard(1))->term == Epoch{4});
  first.Find(Node(3))->id.storage_id = 0;
  const Content next = InForce(first, {}, 3);
  CHECK(next.Find(Shard(1))->term.value > kEpochGap);
  CHECK(next.Find(Shard(4))->config_epoch.value > kEpochGap);
  CHECK(next.Find(Shard(4))->term == Epoch{5});
}

Survivors Only(const std::vector<uint8_t>& nodes) {
  Survivors survivors;
  for (const uint8_t n : nodes)
    survivors.push_back({SeatOf(n), Shard(n < 4 ? 1 : 4), n, {{4}, n, true}});
  return survivors;
}

TEST_CASE("a recovery names what is lost, and nothing that heals by itself") {
  CHECK(PlanRecovery(TwoShards(), Only({2, 4})).plan.empty());

  const RecoveryPlan shard_lost = PlanRecovery(TwoShards(), Only({1, 2})).plan;
  CHECK(shard_lost.lost_voters.empty());
  CHECK(shard_lost.shards == std::vector<RecoveryPlan::Shard>{{Shard(4), Slots(100, 199), true}});

  const Recovery recovery = PlanRecovery(TwoShards(), Only({3, 4}));
  CHECK(recovery.plan.lost_voters == std::vector<NodeId>{Node(1), Node(2)});
  CHECK(recovery.plan.shards == std::vector<RecoveryPlan::Shard>{{Shard(1), Slots(0, 99), false}});
  const VersionPtr next = NextGeneration(TwoShards(), SeatOf(3), 8, recovery.commands);
  CHECK(IsSound(*next));
  CHECK(ShardOf(*next, 1).primary == Node(3));
  CHECK(ShardOf(*next, 4).in_sync.tainted);
}

TEST_CASE("the moving slots of a lost source go to the heir if their target is lost too") {
  const Version moving = After(TwoShards(), [](Proposal& proposal) {
    Content& content = proposal.Edit();
    content.members.Insert({SeatOf(5), Shard(5), {}, {}});
    content.shards.Insert({Shard(5), Node(5), {3}, {3}, SlotSet(), {{3}, 1, {CopyOf(5)}}, 5, 5});
    content.Find(Shard(4))->exports.push_back({Shard(5), Slots(150, 199)});
  });
  SlotSet salvaged;
  for (const MetadataCommand& command : PlanRecovery(moving, Only({1, 2})).commands) {
    if (command.kind != MetadataCommand::Kind::kSalvageSlots) continue;
    CHECK(command.node == Node(1));
    salvaged.Add(command.slots);
  }
  CHECK(salvaged == Slots(100, 199));
}

TEST_CASE("a generation outranks its parent only as long as the parent has not gone on") {
  const VersionPtr child = NextGeneration(TwoShards(), SeatOf(3), 8, {});
  const VersionPtr sibling = NextGeneration(TwoShards(), SeatOf(4), 9, {});
  CHECK(Outranks(*child, TwoShards()));
  CHECK_FALSE(Outranks(TwoShards(), *child));
  CHECK_FALSE(Outranks(*child, After(TwoShards(), [](Proposal&) {})));
  CHECK(Outranks(*sibling, *child));
  CHECK_FALSE(Outranks(*child, *sibling));
  const Version in_force =
      After(*child, [](Proposal& d) { d.Edit().phase = Content::Phase::kInForce; });
  CHECK_FALSE(Outranks(*sibling, in_force));
}

}  // namespace
}  // namespace clusterkit::metadata::test
