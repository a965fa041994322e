#include "engine/record/difference.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/visits.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "engine/membership/bulletin.h"
#include "engine/record/note.h"
#include "model/shard_index.h"
#include "support/catch.h"
#include "unit/test_record.h"

namespace clusterkit::record::test {
namespace {

// Shards of three members, with random ids and in-sync sets.
Version ManyShards(size_t members, const std::string& host = "10.0.0.1") {
  Rng rng(1);
  auto content = std::make_shared<Content>();
  content->epoch = {1'000'000};
  content->mark = 1;
  const size_t shards = members / 3;
  Row* row = nullptr;
  for (size_t i = 0; i < members; ++i) {
    const Seat seat{NodeId::Random(rng), rng.Next()};
    if (i % 3 == 0 && i / 3 < shards) {
      const auto begin = [&](size_t of) { return static_cast<uint16_t>(kSlotCount * of / shards); };
      row = &content->rows.Insert({ShardId::Random(rng),
                                   seat.node,
                                   content->epoch,
                                   content->epoch,
                                   Slots(begin(i / 3), begin(i / 3 + 1) - 1),
                                   {},
                                   rng.Next(),
                                   rng.Next()});
    }
    row->in_sync.members.push_back({seat.node, rng.Next()});
    std::ranges::sort(row->in_sync.members);
    content->members.Insert({seat, row->shard, {host, 16379}, {host, 6379}, false, rng.Next()});
  }
  return {7, {1, 10}, {content->members.At(0).seat}, content};
}

Note NoteWith(const Version& version) {
  Note note;
  note.consensus.emplace();
  note.consensus->cluster = version.cluster;
  note.consensus->committed = version.stamp;
  note.consensus->commit = std::make_shared<Version>(version);
  return note;
}

TEST_CASE("a shared list behaves as a map, and its copies stay as they were") {
  Rng rng(1);
  SharedList<Member> list;
  std::map<NodeId, uint64_t> model;
  std::vector<NodeId> ids(300);
  for (NodeId& id : ids) id = NodeId::Random(rng);
  const auto as_map = [](const SharedList<Member>& members) {
    std::map<NodeId, uint64_t> map;
    for (const Member& member : members) {
      REQUIRE(members.IndexOf(member.seat.node) == map.size());
      REQUIRE(&members.At(map.size()) == &member);
      map.emplace(member.seat.node, member.seat.life);
    }
    return map;
  };
  for (int round = 0; round < 50; ++round) {
    const SharedList<Member> copy = list;
    std::map<NodeId, uint64_t> before = model;
    for (int i = 0; i < 20; ++i) {
      const NodeId& id = ids[rng.Below(ids.size())];
      if (rng.Chance(300)) {
        list.Erase(id);
        model.erase(id);
      } else {
        list.Insert({{id, model[id] = rng.Below(3)}, {}, {}, {}});
      }
    }
    REQUIRE(as_map(list) == model);
    REQUIRE(as_map(copy) == before);
    list.ForEachChange(copy, [&](const Member* was, const Member* is) {
      if (is == nullptr) before.erase(was->seat.node);
      if (is != nullptr) before[is->seat.node] = is->seat.life;
    });
    REQUIRE(before == model);
  }
}

TEST_CASE("a record of the most members fits into a frame, with host names of 128 bytes") {
  const Version version = ManyShards(kMaxMembers, std::string(128, 'h'));
  const std::string bytes = Encode(NoteWith(version));
  CHECK(bytes.size() < Options().max_frame_bytes * 7 / 8);
  CHECK(DecodeNote(bytes).has_value());
}

TEST_CASE("a difference carries what has changed, and costs about as much to apply") {
  const Version base = ManyShards(2000);
  const NodeId heir = base.content->rows.At(5).in_sync.members.back().node;
  const Version next = After(base, [&](Proposal& proposal) { proposal.Waive(heir); });
  Note note;
  note.commit = std::make_shared<Difference>(Subtract(next, *base.content));
  const std::string bytes = Encode(note);
  CHECK(bytes.size() < 400);
  const Note read = DecodeNote(bytes).value_or(Note());
  REQUIRE(read.commit != nullptr);
  const uint64_t visits = nodes_visited;
  const VersionPtr sum = Add(*base.content, *read.commit);
  CHECK(nodes_visited - visits < 100);
  REQUIRE(sum != nullptr);
  CHECK(Encode(NoteWith(*sum)) == Encode(NoteWith(next)));
}

TEST_CASE("a difference is refused just when the whole version would be") {
  Rng rng(1);
  Version base = ManyShards(12);
  ShardIndex index;
  int refused = 0;
  for (int i = 0; i < 3000; ++i) {
    const Version next = After(base, [&](Proposal& proposal) {
      Content& content = proposal.Edit();
      const Member& other = content.members.At(rng.Below(content.members.size()));
      Member& member =
          *content.Find(content.members.At(rng.Below(content.members.size())).seat.node);
      Row& row = *content.Find(content.rows.At(rng.Below(content.rows.size())).shard);
      const auto slot = static_cast<uint16_t>(rng.Below(kSlotCount));
      const std::vector<std::function<void()>> changes = {
          [&] { member.shard = row.shard; },
          [&] { member.leaving = !member.leaving; },
          [&] { row.primary = other.seat.node; },
          [&] { row.successor = other.seat.node; },
          [&] { row.slots.Add(Slots(slot, slot)); },
          [&] { row.slots.Remove(Slots(slot, slot)); },
          [&] { row.term.value += rng.Below(2); },
          [&] { content.epoch.value += rng.Below(3) - 1; },
          [&] { content.members.Erase(member.seat.node); },
          [&] { content.rows.Erase(row.shard); },
          [&] { proposal.Host(NodeId(member.seat.node), ShardId::Random(rng), false); },
          [&] { ++member.seat.life; },
          [&] { proposal.Reassign({member.seat.node, rng.Next()}); },
          [&] {
            if (!content.hosted.empty()) content.hosted.Erase(content.hosted.At(0).seat.node);
          },
          [&] {
            if (!content.hosted.empty()) proposal.Evict(NodeId(content.hosted.At(0).seat.node));
          }};
      changes[rng.Below(changes.size())]();
    });
    index.Follow(base.content);
    const VersionPtr sum = Add(*base.content, Subtract(next, *base.content), &index);
    REQUIRE((sum != nullptr) == IsSound(next));
    REQUIRE(IsSound(next, *base.content) == IsSound(next));
    refused += sum == nullptr ? 1 : 0;
    if (sum == nullptr) continue;
    REQUIRE(Encode(NoteWith(*sum)) == Encode(NoteWith(next)));
    base = i % 20 == 0 ? ManyShards(12) : *sum;
  }
  CHECK(refused > 300);
}

TEST_CASE("bulletins come in pages, and another voter with the same profiles sends none") {
  const Version version = ManyShards(30);
  NodeTable table{KnownNode()};
  BulletinBoard first(1), second(2);
  for (const Member& member : version.content->members) {
    KnownNode node;
    node.id = member.seat.node;
    node.linked = node.described = true;
    if (table.size() == 7) node.health = Health::kFail;
    table.Add(node);
    first.Post(node, /*self=*/false);
    second.Post(node, /*self=*/false);
  }
  Subscription held;
  size_t pages = 0, profiles = 0;
  for (; first.HasNewsFor(held); ++pages)
    profiles += first.Write(held, table, version, 500).profiles.size();
  CHECK(pages == 3);
  CHECK(profiles == 30);

  const Bulletin bulletin = second.Write(held, table, version, 500);
  CHECK(bulletin.profiles.empty());
  CHECK_FALSE(second.HasNewsFor(held));
  CHECK(UnpackConditions(bulletin.bits, version.content->members) ==
        Unwell{{version.content->members.At(6).seat.node, Condition::kFail}});
}

}  // namespace
}  // namespace clusterkit::record::test
