// From which export each slot of a merged backup comes, and what a merge refuses.

#include "service/migration/merge.h"

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "metadata/control_message.h"
#include "service/storage/bookmark.h"
#include "service/storage/copy_disk.h"
#include "service/storage/slot_ledger.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::migration {
namespace {

constexpr SlotId kMoving{5};

// Nodes 1 and 2 hold shard 1 with slots 0 to 99, and nodes 3 and 4 hold shard 2 with 100 to 199.
// All vote, and all copies are in sync. The number of each copy is that of its node.
struct StoppedCluster {
  struct Copy {
    uint64_t offset = 10, committed = 10;
    SlotLedger ledger;
    bool exported = true, has_data = false;
  };

  explicit StoppedCluster(bool recorded) : recorded(recorded) {}

  static uint8_t ShardOf(uint8_t node) { return node <= 2 ? 1 : 2; }
  CopySet SetOf(uint8_t shard) const {
    CopySet set{Epoch{1}, 1};
    for (const uint8_t node : in_sync[shard]) set.members.push_back({TestNode(node), node});
    return set;
  }
  SlotSet SlotsOf(uint8_t shard) const {
    SlotSet slots =
        shard == 1 ? SlotSet::Of({SlotId{0}, SlotId{99}}) : SlotSet::Of({SlotId{100}, SlotId{199}});
    shard == owner ? slots.Add(kMoving) : slots.Remove(kMoving);
    return slots;
  }

  std::string Metadata(uint8_t self) const {
    auto content = std::make_shared<metadata::Content>();
    content->epoch = Epoch{1};
    std::vector<metadata::MemberId> ids;
    for (const uint8_t node : {1, 2, 3, 4}) {
      ids.push_back({TestNode(node), metadata::kInitialStorageId});
      content->members.Insert({ids.back(), TestShard(ShardOf(node)), {"h", 1}, {"h", node}});
    }
    for (const uint8_t shard : {1, 2}) {
      content->shards.Insert({TestShard(shard), TestNode(2 * shard - 1), Epoch{1}, Epoch{1},
                              SlotsOf(shard), SetOf(shard)});
    }
    metadata::Saved saved;
    saved.raft = metadata::Raft::Join(
        ids[self - 1], std::make_shared<metadata::Version>(7, metadata::Stamp{1, 1},
                                                           metadata::VoterList(ids), content));
    return metadata::Encode(saved);
  }

  NodeExport ExportOf(uint8_t self) const {
    const Copy& copy = copies[self];
    NodeExport one{.name = std::to_string(self),
                   .has_data = [&copy](SlotId slot) { return copy.has_data && slot == kMoving; }};
    one.state.self = TestNode(self);
    for (const uint8_t node : {1, 2, 3, 4})
      one.state.nodes.push_back({TestNode(node), TestShard(ShardOf(node)), {"h", 1}, {"h", node}});
    one.state.ledger = {.voter = {.admitted = true}};
    for (const uint8_t shard : {1, 2}) {
      one.state.slots.Bind(SlotsOf(shard), TestNode(2 * shard - 1));
      if (!recorded) one.state.ledger->votes.push_back({TestShard(shard), {}, {}, SetOf(shard)});
    }
    if (recorded) one.state.record = Metadata(self);
    one.bookmark = EncodeBookmark({LabelOf(TestShard(ShardOf(self))),
                                   self,
                                   kSlotCount,
                                   {Epoch{1}, copy.committed},
                                   0,
                                   "",
                                   copy.ledger.Encode(),
                                   ""},
                                  TermHistory::EndingAt({Epoch{1}, copy.offset}));
    return one;
  }

  // The name of the export from which the slot comes, or the refusal.
  std::string SourceOf(SlotId slot = kMoving) const {
    std::vector<NodeExport> exports = more;
    for (const uint8_t node : {1, 2, 3, 4}) {
      if (copies[node].exported) exports.push_back(ExportOf(node));
    }
    const absl::StatusOr<std::vector<SlotSet>> plan = PlanMerge(exports);
    if (!plan.ok()) return std::string(plan.status().message());
    std::string names;
    for (size_t i = 0; i < exports.size(); ++i) {
      if ((*plan)[i].Contains(slot)) names += exports[i].name;
    }
    return names;
  }

  void HandOff() {
    for (const uint8_t node : {1, 2}) {
      copies[node].ledger.Plan(SlotSet::Of({kMoving, kMoving}), TestShard(2));
      copies[node].ledger.HandOff(kMoving, 1);
    }
  }
  void Take() {
    for (const uint8_t node : {3, 4}) copies[node].ledger.Take(kMoving, 1);
  }

  const bool recorded;
  std::array<std::vector<uint8_t>, 3> in_sync = {{{}, {1, 2}, {3, 4}}};
  std::array<Copy, 5> copies;
  uint8_t owner = 1;  // The shard that has kMoving, as the voters know.
  std::vector<NodeExport> more;
};

TEST_CASE("A merge takes the furthest in-sync copy, and no further one outside the set") {
  StoppedCluster cluster(GENERATE(false, true));
  cluster.copies[2].offset = 11;
  CHECK(cluster.SourceOf() == "2");
  cluster.in_sync[1] = {1};
  CHECK(cluster.SourceOf() == "1");
  CHECK(cluster.SourceOf(SlotId{100}) == "3");
  CHECK(cluster.SourceOf(SlotId{200}).empty());
}

TEST_CASE("A merge goes without a lost node, unless that has the only in-sync copy") {
  StoppedCluster cluster(GENERATE(false, true));
  cluster.copies[1].exported = false;
  CHECK(cluster.SourceOf() == "2");
  cluster.in_sync[1] = {1};
  CHECK(cluster.SourceOf().contains("add that of one of h:1."));
}

TEST_CASE("A merge refuses to leave out a shard that has had only fast writes") {
  StoppedCluster cluster(/*recorded=*/false);
  cluster.in_sync[1] = {};
  cluster.copies[1].exported = cluster.copies[2].exported = false;
  CHECK(cluster.SourceOf().contains("add that of one of h:1, h:2."));
}

TEST_CASE("A merge refuses a slot that was handed off, and has lost its owner since") {
  StoppedCluster cluster(/*recorded=*/true);
  cluster.HandOff();
  cluster.owner = 0;
  CHECK(cluster.SourceOf().contains("contradict each other about who has slot 5"));
}

TEST_CASE("A merge refuses exports that may lack the latest in-sync sets") {
  StoppedCluster cluster(GENERATE(false, true));
  for (const uint8_t node : {2, 3, 4}) cluster.copies[node].exported = false;
  CHECK(cluster.SourceOf().contains("in-sync sets are not known: add those of h:2, h:3, h:4"));
}

TEST_CASE("A merge refuses an in-sync copy whose data went back in time") {
  StoppedCluster cluster(GENERATE(false, true));
  cluster.in_sync[1] = {1};
  cluster.copies[1].offset = cluster.copies[1].committed = 5;
  CHECK(cluster.SourceOf().starts_with("1 lacks a committed entry"));
}

TEST_CASE("A merge refuses a second export of a node, and that of a stranger") {
  StoppedCluster cluster(GENERATE(false, true));
  cluster.more = {cluster.ExportOf(1)};
  CHECK(cluster.SourceOf().contains("are of one node"));
  cluster.more[0].state = {.self = TestNode(9), .nodes = {{TestNode(9)}}};
  CHECK(cluster.SourceOf().contains("are of two clusters"));
}

TEST_CASE("A slot amid its move comes from the source until the target has taken it") {
  StoppedCluster cluster(GENERATE(false, true));
  cluster.HandOff();
  CHECK(cluster.SourceOf() == "1");
  cluster.Take();
  CHECK(cluster.SourceOf() == "3");
  cluster.owner = GENERATE(1, 2);
  for (const uint8_t node : {1, 2}) cluster.copies[node].ledger.Drop(kMoving, 1);
  CHECK(cluster.SourceOf() == "3");
}

TEST_CASE("A slot whose move was called off comes from the source, though the target has it too") {
  StoppedCluster cluster(GENERATE(false, true));
  cluster.HandOff();
  cluster.Take();
  for (const uint8_t node : {1, 2}) cluster.copies[node].ledger.Keep(kMoving, 2);
  CHECK(cluster.SourceOf() == "1");
}

TEST_CASE("The first slot of a new shard comes from that shard, whose log has yet to take it") {
  StoppedCluster cluster(/*recorded=*/false);
  cluster.HandOff();
  cluster.copies[3].has_data = true;
  CHECK(cluster.SourceOf().contains("contradict each other about who has slot 5"));
  cluster.owner = 2;
  CHECK(cluster.SourceOf() == "3");
}

TEST_CASE("A merge refuses a slot that two shards serve, or that both have given away") {
  StoppedCluster cluster(GENERATE(false, true));
  SECTION("two") { cluster.Take(); }
  SECTION("none") {
    cluster.HandOff();
    for (const uint8_t node : {1, 2}) cluster.copies[node].ledger.Drop(kMoving, 1);
  }
  CHECK(cluster.SourceOf().contains("contradict each other about who has slot 5"));
}

}  // namespace
}  // namespace clusterkit::migration
