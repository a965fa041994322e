// What is kept up to date change by change, or done in slices, so that no input visits all nodes.

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

#include "bare_node/gossip/lease_quorum.h"
#include "base/sweep.h"
#include "clusterkit/random.h"
#include "membership/node_table.h"
#include "metadata/lease_promises.h"
#include "support/catch.h"
#include "support/slots.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

// One random change of nodes 2 to 12, which share four shards. Returns the node.
NodeId ChangeTable(NodeTable& table, Rng& rng) {
  const auto draw = [&](uint64_t from, uint64_t count) {
    return static_cast<uint8_t>(from + rng.Below(count));
  };
  const NodeId id = TestNode(draw(2, 11));
  const uint16_t first = static_cast<uint16_t>(rng.Below(30) * 50);
  const SlotSet slots = Slots(first, first + 99);
  if (table.Find(id) == nullptr) {
    KnownNode node;
    node.id = id;
    table.Add(node);
    return id;
  }
  switch (rng.Below(8)) {
    case 0:
      table.Remove(id);
      break;
    case 1:
      table.Edit(id).shard = TestShard(draw(1, 4));
      break;
    case 2:
      table.Edit(id).health = rng.Below(2) == 0 ? Health::kOnline : Health::kFail;
      break;
    case 3:
      table.Edit(id).term = {rng.Below(3)};
      break;
    case 4:
      table.Edit(id).voting = rng.Below(3) == 0 ? Voting::kAlways : Voting::kWithSlots;
      break;
    case 5:
      table.EditSlots(table.slots().SlotsOf(id)).Release(id);
      table.Edit(id).role = Role::kReplica;
      table.Edit(id).primary = TestNode(draw(1, 12));
      break;
    default:
      table.Edit(id).role = Role::kPrimary;
      table.Edit(id).primary.reset();
      table.EditSlots(slots, id).Bind(slots, id);
  }
  return id;
}

template <typename Fits>
std::vector<const NodeView*> NodesThat(const ClusterView& view, Fits fits) {
  std::vector<const NodeView*> nodes;
  for (const auto& node : view.nodes()) {
    if (fits(*node)) nodes.push_back(node.get());
  }
  return nodes;
}

TEST_CASE("the indexes of a table and of its views say what a pass over all nodes says") {
  KnownNode self;
  self.id = TestNode(1);
  NodeTable table(self);
  Rng rng(1);
  OwnSituation own;
  own.lease = std::make_shared<ServeLease>();
  const auto ids = [](const ClusterView& view) {
    std::vector<std::tuple<NodeId, ShardId, Role, Epoch>> all;
    for (const NodeView* node : NodesThat(view, VotesByGossip))
      all.emplace_back(node->id, node->shard, node->role, node->term);
    return all;
  };
  std::shared_ptr<const ClusterView> before = table.BuildView(1, own);
  for (uint64_t version = 2; version < 1000; ++version) {
    const uint64_t edits = table.edits();
    const NodeId changed = ChangeTable(table, rng);
    const std::shared_ptr<const ClusterView> view = table.BuildView(version, own);
    std::vector<NodeId> differing;
    view->ForEachChange(*before, [&](const NodeView* was, const NodeView* is) {
      differing.push_back((is != nullptr ? is : was)->id);
    });
    REQUIRE(std::ranges::count(differing, changed) == 1);
    REQUIRE(table.EditedSince(edits) == differing);

    const auto voters = NodesThat(*view, VotesByGossip);
    REQUIRE(std::ranges::equal(voters, view->voters(), {}, &NodeView::id));
    REQUIRE(std::ssize(voters) - std::ranges::count(voters, Health::kFail, &NodeView::health) ==
            static_cast<ptrdiff_t>(view->online_voter_count()));
    REQUIRE((view->voters_version() == before->voters_version()) == (ids(*view) == ids(*before)));
    const auto miscounted = [&](const NodeView& node) {
      return node.slot_count != view->slots().CountOf(node.id);
    };
    REQUIRE(NodesThat(*view, miscounted).empty());
    const auto follows = [&](const NodeView& node) { return node.primary == changed; };
    REQUIRE(table.ReplicasOf(changed) == NodesThat(*view, follows));
    for (uint8_t n = 1; n <= 4; ++n) {
      const ShardId shard = TestShard(n);
      const auto nodes =
          NodesThat(*view, [&](const NodeView& node) { return node.shard == shard; });
      const auto owns = [](const NodeView* node) { return IsOwner(*node); };
      REQUIRE(table.NodesOf(shard) == nodes);
      REQUIRE(table.PrimaryOf(shard) == view->PrimaryOf(shard));
      REQUIRE(table.contested().contains(shard) == (std::ranges::count_if(nodes, owns) > 1));
    }
    before = view;
  }
  // The log of edits has a limit, and a table in this one's place admits that it knows none.
  CHECK_FALSE(table.EditedSince(1).has_value());
  CHECK_FALSE(NodeTable(self, table.edits()).EditedSince(table.edits()).has_value());
}

TEST_CASE("a copy of a slot map does not see later changes of the original") {
  SlotMap map;
  map.Bind(Slots(0, 2047), TestNode(1));
  const SlotMap copy = map;
  map.Bind(Slots(1000, 1100), TestNode(2));
  CHECK(copy.SlotsOf(TestNode(1)) == Slots(0, 2047));
  CHECK(map.SlotsOf(TestNode(2)) == Slots(1000, 1100));
  map.Bind(Slots(1000, 1100), TestNode(1));
  CHECK(map == copy);
}

TEST_CASE("a sweep visits each entry once, while others come and go") {
  std::map<size_t, int> visits;
  for (size_t key = 1; key <= 2 * kSlice + 1; ++key) visits[key] = 0;
  Sweep<size_t> sweep;
  const auto step = [&] { sweep.Step(visits, [](size_t, int& count) { ++count; }); };
  step();
  visits.erase(kSlice);
  step();
  CHECK(sweep.under_way());
  step();
  CHECK_FALSE(sweep.under_way());
  CHECK(std::ranges::all_of(visits, [](const auto& entry) { return entry.second == 1; }));
}

TEST_CASE("of many voters, one that changes its mind on who votes still counts once") {
  const Options options;
  const auto view = ViewBuilder(101).As(1);
  VoterSets sets;
  sets.Follow(*view);
  LeaseQuorum quorum(options, sets);
  const auto at = [](int micros) { return At(absl::Microseconds(micros)); };
  const auto answer = [&](uint8_t last, uint64_t counts, int micros) {
    for (uint8_t n = 2; n <= last; ++n) quorum.OnVoterAnswered(TestNode(n), counts, at(micros));
  };
  answer(51, sets.own(), 0);
  REQUIRE(quorum.LeaseEnd(*view, at(0)) == at(0) + options.ServeLease());
  for (int micros = 1; micros < 10; micros += 2) {
    answer(26, sets.own() + 1, micros);
    answer(26, sets.own(), micros + 1);
    CHECK(quorum.LeaseEnd(*view, at(micros + 1)) == at(0) + options.ServeLease());
  }
  answer(51, sets.own(), 20);
  CHECK(quorum.LeaseEnd(*view, at(20'000)) == at(20) + options.ServeLease());
}

TEST_CASE("all promises that successors wait for end at once with their host") {
  using namespace metadata;  // NOLINT(google-build-using-namespace)
  constexpr size_t kShards = 3 * kSlice;
  Rng rng(1);
  auto content = std::make_shared<Content>();
  std::vector<Promise> stale;
  for (size_t i = 0; i < kShards; ++i) {
    const MemberId successor{NodeId::Random(rng), 1};
    const ShardId shard = content->shards.Insert({ShardId::Random(rng), successor.node}).id;
    content->members.Insert({successor, shard, {}, {}});
    stale.push_back({{NodeId::Random(rng), 2}, shard, 1, {1, 1}});
  }
  const MemberId voter = content->members.At(0).id;
  const auto version = std::make_shared<const Version>(Version{7, {1, 10}, {voter}, content});
  const Instant now = At(absl::ZeroDuration()), until = At(absl::Seconds(10));
  Promises promises(Raft::Join(voter, version), stale, until);
  for (const metadata::Member& successor : version->content->members) {
    Report report;
    report.id = successor.id;
    report.told = 10;
    REQUIRE(promises.Back(report, *version, *version, until, now) == Grade::kNone);
  }
  CHECK(promises.Drop(*version, now,
                      [](const Promise& promise) { return promise.to.storage_id == 2; }));
  CHECK(promises.TakeReleased().size() == kShards);
}

}  // namespace
}  // namespace clusterkit
