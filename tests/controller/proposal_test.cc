// The rules by which requests change the metadata.

#include "controller/proposal.h"

#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

using Kind = MetadataCommand::Kind;

Version Exported(const Version& last, const SlotSet& slots) {
  const ShardDescriptor& shard = ShardOf(last, 1);
  return After(last, [&](Proposal& proposal) {
    proposal.SetExports(Node(1), {shard.term, shard.exports_at, {{Shard(4), slots}}});
  });
}

Version Commanded(const Version& last, uint8_t sender, const MetadataCommand& command) {
  Version next = After(last, [&](Proposal& proposal) { proposal.Execute(Node(sender), command); });
  CHECK(IsSound(next));
  return next;
}

TEST_CASE("only an in-sync copy is elected, and only in the term that it knows") {
  Proposal proposal(TwoShards());
  ElectRequest other_copy = Elect(2);
  other_copy.copy = 9;
  for (const ElectRequest& request : {Elect(3), Elect(2, 3), other_copy, Elect(1)})
    proposal.Elect(request);
  CHECK_FALSE(proposal.changed());

  const Version next = After(TwoShards(), [](Proposal& d) { d.Elect(Elect(2)); });
  const ShardDescriptor& shard = ShardOf(next, 1);
  CHECK(shard.primary == Node(2));
  CHECK(shard.term == Epoch{6});
  CHECK(shard.fenced_at == next.stamp.number);
  CHECK_FALSE(shard.unclean);

  ElectRequest anyway = Elect(3);
  anyway.anyway = true;
  CHECK(ShardOf(After(TwoShards(), [&](Proposal& d) { d.Elect(anyway); }), 1).in_sync.tainted);
}

TEST_CASE("only the elected process changes the in-sync set, and only to a later one") {
  const CopySet later{{4}, 3, {CopyOf(1), CopyOf(3)}};
  Report restarted = ReportOf(1);
  restarted.process = 99;
  Proposal proposal(TwoShards());
  proposal.SetInSync(ReportOf(2), later);
  proposal.SetInSync(restarted, later);
  proposal.SetInSync(ReportOf(1), {{4}, 1, {CopyOf(1)}});
  proposal.SetInSync(ReportOf(1), {{5}, 1, {CopyOf(1)}});
  CHECK_FALSE(proposal.changed());
  proposal.SetInSync(ReportOf(1), later);
  CHECK(proposal.content().Find(Shard(1))->in_sync == later);
}

TEST_CASE("exported slots move without a taint, and all others with one") {
  const Version exported = Exported(TwoShards(), Slots(0, 9));
  const MetadataCommand finish{Kind::kFinishImport, Slots(0, 19), Node(4), exported.stamp.number};
  const Version moved = Commanded(exported, 4, finish);
  CHECK(ShardOf(moved, 1).slots == Slots(10, 99));
  CHECK(ShardOf(moved, 1).exports.empty());
  CHECK(ShardOf(moved, 1).fenced_at == 0);
  CHECK_FALSE(ShardOf(moved, 4).in_sync.tainted);

  const Version seized = Commanded(exported, 4, {Kind::kTakeSlots, Slots(0, 19), Node(4)});
  CHECK(ShardOf(seized, 4).in_sync.tainted);
  CHECK(ShardOf(seized, 1).fenced_at == seized.stamp.number);
  CHECK(ShardOf(seized, 4).seized_at == seized.stamp.number);

  CHECK(ShardOf(Commanded(exported, 4, {Kind::kSalvageSlots, Slots(0, 9), Node(4)}), 4)
            .in_sync.tainted);

  const Version removed = Commanded(TwoShards(), 1, {Kind::kRemoveSlots, Slots(0, 0), Node(1)});
  CHECK(ShardOf(Commanded(removed, 4, {Kind::kAddSlots, Slots(0, 0), Node(4)}), 4).in_sync.tainted);
  CHECK_FALSE(ShardOf(Commanded(removed, 4, {Kind::kAddSlots, Slots(500, 501), Node(4)}), 4)
                  .in_sync.tainted);
}

TEST_CASE("slots that are salvaged for the replica of a witness make that replica the primary") {
  const Version witnessed = After(TwoShards(), [](Proposal& proposal) {
    proposal.Execute(Node(1), {Kind::kRemoveSlots, Slots(0, 99), Node(1)});
    proposal.Edit().Find(Node(1))->witness = true;
  });
  const Version next = Commanded(witnessed, 2, {Kind::kSalvageSlots, Slots(0, 99), Node(2)});
  CHECK(ShardOf(next, 1).slots == Slots(0, 99));
  CHECK(ShardOf(next, 1).primary == Node(2));
}

TEST_CASE("a move that was called off is not finished, not even when the slot moves again") {
  const Version exported = Exported(TwoShards(), Slots(0, 0));
  const MetadataCommand late{Kind::kFinishImport, Slots(0, 0), Node(4), exported.stamp.number};
  const Version called_off = Exported(exported, {});
  CHECK(ShardOf(Commanded(called_off, 4, late), 1).slots == Slots(0, 99));
  CHECK(ShardOf(Commanded(Exported(called_off, Slots(0, 0)), 4, late), 1).slots == Slots(0, 99));
}

TEST_CASE("a command is carried out once, and its sender reads the refusal") {
  const MetadataCommand command{Kind::kAddSlots, Slots(0, 0), Node(4), 0, /*id=*/5, /*after=*/0};
  CHECK(Proposal(TwoShards()).IsDue(Node(4), command));
  const Version refused = Commanded(TwoShards(), 4, command);
  CHECK(refused.content->Find(Node(4))->refusal == "a slot has an owner");
  CHECK_FALSE(Proposal(refused).IsDue(Node(4), command));
}

TEST_CASE("an in-sync replica does not change its shard") {
  const auto shard_after = [](uint8_t node) {
    const Version next = Commanded(TwoShards(), node, {Kind::kReplicate, {}, Node(4), node});
    return next.content->Find(Node(node))->shard;
  };
  CHECK(shard_after(1) == Shard(1));
  CHECK(shard_after(2) == Shard(1));
  CHECK(shard_after(3) == Shard(4));
}

TEST_CASE("a removed primary leaves its shard to an in-sync replica, or its slots to nobody") {
  const auto without = [](uint8_t node) {
    return After(TwoShards(), [&](Proposal& proposal) {
      proposal.SetVoters({SeatOf(2)});
      proposal.Remove(Node(node), /*retired=*/false);
    });
  };
  CHECK(ShardOf(without(1), 1).primary == Node(2));
  CHECK(ShardOf(without(1), 1).elected_process == 0);
  CHECK(without(4).content->orphaned == Slots(100, 199));
  CHECK(IsSound(without(4)));
  CHECK(Proposal(TwoShards()).HoldsData(Node(2)));
  CHECK_FALSE(Proposal(TwoShards()).HoldsData(Node(3)));
}

TEST_CASE("members and former members have limits") {
  Proposal proposal(TwoShards());
  JoinRequest request;
  request.shard = Shard(1);
  proposal.Join({SeatOf(5), {}, {}, {}}, request, /*max_members=*/4);
  CHECK_FALSE(proposal.changed());
  for (size_t i = 0; i <= kMaxDeparted; ++i) {
    NodeId id = Node(5);
    id.bytes[0] = static_cast<uint8_t>(i);
    id.bytes[1] = static_cast<uint8_t>(i >> 8);
    proposal.Join({{id, 1}, {}, {}, {}}, request, /*max_members=*/5);
    proposal.Remove(id, /*retired=*/true);
  }
  CHECK(proposal.content().departed.size() == kMaxDeparted);
}

}  // namespace
}  // namespace clusterkit::metadata::test
