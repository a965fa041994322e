// How a group shares its slots, and what its metadata and its reports may hold.

#include <algorithm>
#include <cmath>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/client_core.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "controller/test_shares.h"
#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

TEST_CASE("shares are within one slot of even, and a join or a loss moves the fewest slots") {
  const size_t members = GENERATE(1, 3, 10, 200, 2000);
  Sharing group(members);
  CHECK(group.Unevenness() < 1);
  CHECK(group.Join() == kSlotCount / static_cast<int>(members + 1));
  CHECK(group.Unevenness() < 1);
  const int owned = group.shares.front().slots.Count();
  CHECK(group.Lose(0) == owned);
  CHECK(group.Unevenness() < 1);
  CHECK(group.Balance() == 0);
}

TEST_CASE("shares follow the weights through any joins and losses, and keep few runs") {
  Rng rng(1);
  Sharing group(10);
  for (int step = 0; step < 300; ++step) {
    step % 2 == 0 ? group.Join(1 + rng.Below(5)) : group.Lose(rng.Below(group.shares.size()));
    REQUIRE(group.Unevenness() < 1);
  }
  CHECK(group.Runs() < 400);
}

TEST_CASE("balance by load comes to rest near the mean, or near the hottest slot") {
  const size_t members = GENERATE(3, 10, 50);
  const double exponent = GENERATE(0.5, 0.99, 1.4);
  const std::vector<float> loads = ZipfLoads(exponent);
  Sharing group(members);
  int rounds = 0;
  while (group.EvenLoad(loads) > 0) REQUIRE(++rounds < 6);
  const double hottest = *std::ranges::max_element(loads) * static_cast<double>(members);
  CHECK(group.Fullest(loads) < 1.25 * std::max(hottest, 1.0));
  CHECK(group.plan.too_hot.has_value() == (0.95 * hottest > 1.2));

  Rng rng(1);
  int moved = 0;
  for (int round = 0; round < 10; ++round) {
    std::vector<float> noisy = loads;
    for (float& load : noisy) load *= 0.95F + static_cast<float>(rng.Below(100)) / 1000;
    const int now = group.EvenLoad(noisy);
    moved += round >= 5 ? now : 0;
  }
  CHECK(moved == 0);
}

TEST_CASE("a member that joins under load gets a share of it") {
  const std::vector<float> loads = ZipfLoads(0.5);
  Sharing group(10);
  group.shares.emplace_back();
  CHECK(group.EvenLoad(loads) > 0);
  CHECK(group.shares.back().slots.Count() > kSlotCount / 20);
}

TEST_CASE("balance by load cuts no run beyond its limit of runs") {
  Sharing group(2);
  group.shares.assign(2, {});
  for (uint16_t slot = 0; slot < kSlotCount; slot += 2)
    group.shares[slot / 2 % 2].slots.Append(
        {SlotId{slot}, SlotId{static_cast<uint16_t>(slot + 1)}});
  REQUIRE(group.Runs() == LoadPlan::kMostRuns);
  std::vector<float> loads(kSlotCount);
  for (size_t slot = 0; slot < 40; slot += 4) loads[slot] = 1;
  CHECK(group.EvenLoad(loads) > 0);
  CHECK(group.Runs() <= LoadPlan::kMostRuns);
}

TEST_CASE("a report of load is short whatever the loads, and names a hot slot alone") {
  Rng rng(1);
  std::vector<float> loads(kSlotCount);
  for (int round = 0; round < 200; ++round) {
    loads[rng.Below(kSlotCount)] = static_cast<float>(rng.Below(1000));
    REQUIRE(Condense(Slots(0, kSlotCount - 1), loads).size() <= kMostLoadPieces);
  }
  loads[77] = 1e6;
  const std::vector<LoadPiece> pieces = Condense(Slots(0, kSlotCount - 1), loads);
  CHECK(pieces.at(0).last.value == 76);
  CHECK(pieces.at(1) == LoadPiece{SlotId{77}, 1e6});
}

// Each member has a shard of its own, in term 4, with as many single slots as there is room for.
Version GroupOf(size_t members, const std::string& host = "h") {
  auto content = std::make_shared<Content>();
  content->group = true;
  content->epoch = {4};
  Rng rng(1);
  for (size_t n = 0; n < members; ++n) {
    const Member member{
        {NodeId::Random(rng), rng.Next()}, ShardId::Random(rng), {host, 17001}, {host, 7001}};
    content->members.Insert(member);
    ShardDescriptor shard{member.shard, member.id.node, {4}, {4}};
    for (size_t slot = n; slot < kSlotCount; slot += members)
      shard.slots.Append(
          {SlotId{static_cast<uint16_t>(slot)}, SlotId{static_cast<uint16_t>(slot)}});
    content->shards.Insert(shard);
  }
  return {7, {1, 10}, {content->members.At(0).id}, content};
}

ControlMessage NoteOfOwner(const Version& version, const OwnerReport& owner) {
  ControlMessage message;
  message.raft.emplace().cluster = version.cluster;
  message.raft->committed = version.stamp;
  message.raft->commit = std::make_shared<Version>(version);
  message.report.emplace().id = version.voters.ids.front();
  message.report->process = 9;
  message.report->owner = std::make_shared<OwnerReport>(owner);
  return message;
}

TEST_CASE("the largest group fits into a frame, and a difference leaves its configuration out") {
  const ConfigValue value{std::string(kMaxConfigBytes, 'c')};
  const Version version = After(GroupOf(kMaxMembers, std::string(128, 'h')), [&](Proposal& next) {
    next.Edit().config = std::make_shared<GroupConfig>(GroupConfig{1, value});
    for (size_t n = 0; n < kMaxMembers / 2; ++n)
      next.Seize(NodeId(next.content().members.At(n).id.node));
  });
  const std::string bytes =
      Encode(NoteOfOwner(version, {.config = ConfigRequest{1, 0, {}, value}}));
  CHECK(bytes.size() < Options::ForGroup().max_frame_bytes);
  const ControlMessage read = DecodeControlMessage(bytes).value_or(ControlMessage());
  REQUIRE(read.report);
  CHECK(read.raft.value_or(Raft::Message()).commit->content->config->value == value);

  const Version next = After(version, [](Proposal& proposal) { proposal.EndFences(11); });
  const Difference difference = Subtract(next, *version.content);
  CHECK(difference.changed.content->config == nullptr);
  CHECK(Add(*version.content, difference)->content->config->value == value);
}

TEST_CASE("the metadata fits into a frame however many arrivals stay unconfirmed") {
  SlotRuns scattered;
  for (uint16_t slot = 0; slot < kSlotCount; slot += 2) scattered.Append({{slot}, {slot}});
  const Version version = After(GroupOf(kMaxMembers, std::string(128, 'h')), [&](Proposal& next) {
    for (int n = 0; n < 100; ++n)
      next.Give(NodeId(next.content().members.At(0).id.node), scattered);
  });
  CHECK(Encode(NoteOfOwner(version, {})).size() < Options::ForGroup().max_frame_bytes);
}

TEST_CASE("a member's report that breaks a limit is malformed") {
  const auto decodes = [](const OwnerReport& owner) {
    return DecodeControlMessage(Encode(NoteOfOwner(GroupOf(1), owner))).has_value();
  };
  CHECK(decodes({.load = LoadReport{{}, std::vector<LoadPiece>(kMostLoadPieces)}}));
  CHECK_FALSE(decodes({.load = LoadReport{{}, std::vector<LoadPiece>(kMostLoadPieces + 1)}}));
  CHECK_FALSE(decodes({.load = LoadReport{{}, {{SlotId{1}, NAN}}}}));
  CHECK_FALSE(decodes({.load = LoadReport{{}, {{SlotId{1}, -1}}}}));
  CHECK_FALSE(decodes({.weight = 0}));
  CHECK_FALSE(
      decodes({.config = ConfigRequest{1, 0, {}, {std::string(kMaxConfigBytes + 1, 'c')}}}));
}

TEST_CASE("a report counts only in the term that it names, and a change of configuration once") {
  using State = OwnerReport::State;
  Version version = GroupOf(2);
  const NodeId id = version.voters.ids.front().node;
  const auto answer = [&](const OwnerReport& owner) {
    const Report report = NoteOfOwner(version, owner).report.value_or(Report());
    version = After(version, [&](Proposal& proposal) { proposal.Answer(report); });
    return *version.content->ShardOf(id);
  };
  CHECK(answer({State::kAsks, {4}}).term == Epoch{5});
  CHECK(answer({State::kAsks, {4}}).term == Epoch{5});
  CHECK_FALSE(answer({State::kResigned, {4}, {5}}).slots.Empty());
  CHECK_FALSE(
      answer({State::kResigned, {5}, {4}}).slots.Empty());  // It may not know all its slots.
  CHECK(answer({State::kResigned, {5}, {5}}).slots.Empty());
  for (int repeat = 0; repeat < 2; ++repeat) answer({.config = ConfigRequest{1, 0, {}, {"a"}}});
  CHECK(version.content->config->version == 1);
}

TEST_CASE("a member that is removed, or has a new life, leaves its slots behind a fence") {
  const Version group = GroupOf(2);
  const Member member = group.content->members.At(1);
  const bool removed = GENERATE(false, true);
  const Version next = After(group, [&](Proposal& proposal) {
    if (removed) return proposal.Remove(member.id.node, /*retired=*/false);
    proposal.Join({{member.id.node, 5}, {}, {}, {}},
                  {member.id.storage_id, member.shard, true, false, {}, {}}, 10);
  });
  REQUIRE(next.content->fences.size() == 1);
  CHECK(next.content->fences.front().slots == group.content->Find(member.shard)->slots);
  CHECK(next.content->Owned().Count() == kSlotCount / 2);
}

TEST_CASE("the name of an owner is read as it was written, and nonsense is refused") {
  const client::Owner owner{
      {"::1", 7001}, Node(3), uint64_t{1} << 62, {{"rpc", "a=b c"}, {"zone", ""}}};
  const std::string text = client::FormatOwner(owner);
  CHECK(client::ParseOwner(text).value_or(client::Owner()) == owner);
  for (const std::string& bad : {std::string(), text.substr(0, 20), text + std::string(40, '\n')})
    CHECK(absl::IsInvalidArgument(client::ParseOwner(bad).status()));
}

}  // namespace

}  // namespace clusterkit::metadata::test
