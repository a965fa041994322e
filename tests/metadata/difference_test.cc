#include "metadata/difference.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/visits.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "metadata/bulletin.h"
#include "metadata/control_message.h"
#include "metadata/shard_index.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

// Shards of three members, with random ids and in-sync sets.
Version ManyShards(size_t members, const std::string& host = "10.0.0.1") {
  Rng rng(1);
  auto content = std::make_shared<Content>();
  content->epoch = {1'000'000};
  content->mark = 1;
  const size_t shards = members / 3;
  ShardDescriptor* shard = nullptr;
  for (size_t i = 0; i < members; ++i) {
    const MemberId id{NodeId::Random(rng), rng.Next()};
    if (i % 3 == 0 && i / 3 < shards) {
      const auto begin = [&](size_t of) { return static_cast<uint16_t>(kSlotCount * of / shards); };
      shard = &content->shards.Insert({ShardId::Random(rng),
                                       id.node,
                                       content->epoch,
                                       content->epoch,
                                       Slots(begin(i / 3), begin(i / 3 + 1) - 1),
                                       {},
                                       rng.Next(),
                                       rng.Next()});
    }
    shard->in_sync.members.push_back({id.node, rng.Next()});
    std::ranges::sort(shard->in_sync.members);
    content->members.Insert({id, shard->id, {host, 16379}, {host, 6379}, false, rng.Next()});
  }
  return {7, {1, 10}, {content->members.At(0).id}, content};
}

ControlMessage NoteWith(const Version& version) {
  ControlMessage message;
  message.raft.emplace();
  message.raft->cluster = version.cluster;
  message.raft->committed = version.stamp;
  message.raft->commit = std::make_shared<Version>(version);
  return message;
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
      REQUIRE(members.IndexOf(member.id.node) == map.size());
      REQUIRE(&members.At(map.size()) == &member);
      map.emplace(member.id.node, member.id.storage_id);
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
      if (is == nullptr) before.erase(was->id.node);
      if (is != nullptr) before[is->id.node] = is->id.storage_id;
    });
    REQUIRE(before == model);
  }
}

TEST_CASE("a record of the most members fits into a frame, with host names of 128 bytes") {
  const Version version = ManyShards(kMaxMembers, std::string(128, 'h'));
  const std::string bytes = Encode(NoteWith(version));
  CHECK(bytes.size() < Options().max_frame_bytes * 7 / 8);
  CHECK(DecodeControlMessage(bytes).has_value());
}

TEST_CASE("a difference carries what has changed, and costs about as much to apply") {
  const Version base = ManyShards(2000);
  const ShardDescriptor& shard = base.content->shards.At(5);
  const ReplicaId successor{shard.in_sync.members.back().node, shard.id};
  const Version next = After(base, [&](Proposal& proposal) { proposal.Waive(successor); });
  ControlMessage message;
  message.commit = std::make_shared<Difference>(Subtract(next, *base.content));
  const std::string bytes = Encode(message);
  CHECK(bytes.size() < 400);
  const ControlMessage read = DecodeControlMessage(bytes).value_or(ControlMessage());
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
      Member& member = *content.Find(content.members.At(rng.Below(content.members.size())).id.node);
      ShardDescriptor& shard =
          *content.Find(content.shards.At(rng.Below(content.shards.size())).id);
      const auto slot = static_cast<uint16_t>(rng.Below(kSlotCount));
      const std::vector<std::function<void()>> changes = {
          [&] { member.shard = shard.id; },
          [&] {
            if (!content.hosted.empty()) content.hosted.begin()->leaving ^= true;
          },
          [&] { shard.hosted = !shard.hosted; },
          [&] { shard.primary = other.id.node; },
          [&] { shard.successor = other.id.node; },
          [&] { shard.slots.Add(Slots(slot, slot)); },
          [&] { shard.slots.Remove(Slots(slot, slot)); },
          [&] { shard.term.value += rng.Below(2); },
          [&] { content.epoch.value += rng.Below(3) - 1; },
          [&] { content.members.Erase(member.id.node); },
          [&] { content.shards.Erase(shard.id); },
          [&] { proposal.Host(NodeId(member.id.node), ShardId::Random(rng), false); },
          [&] { ++member.id.storage_id; },
          [&] { proposal.Reassign({member.id.node, rng.Next()}); },
          [&] {
            if (!content.hosted.empty()) content.hosted.Erase(content.hosted.At(0).id);
          },
          [&] {
            if (!content.hosted.empty()) proposal.Evict(content.hosted.At(0).id);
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
  BulletinSource first(1), second(2);
  for (const Member& member : version.content->members) {
    KnownNode node;
    node.id = member.id.node;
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
        Unwell{{version.content->members.At(6).id.node, Condition::kFail}});
}

}  // namespace
}  // namespace clusterkit::metadata::test
