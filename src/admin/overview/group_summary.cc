#include "admin/overview/group_summary.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "slots/slot_sets.h"

namespace clusterkit::admin {
namespace {

int SlotsUpTo(uint32_t told, int most) { return static_cast<int>(std::min<int64_t>(told, most)); }

// `shard` is null if the member has no slots.
GroupSummary::Member SummaryOfMember(const Overview::Node& node, const Overview::Shard* shard) {
  const Overview::Own& own = node.own();
  GroupSummary::Member member;
  member.node = &node;
  if (shard != nullptr) member.slots = SlotsIn(shard->slots());
  if (node.member().heard()) {
    if (node.member().partitions() <= uint32_t{Partitions::kMax})
      member.partitions = static_cast<int>(node.member().partitions());
    member.yields = node.member().yields();
    if (node.member().weight() != 0) member.weight = static_cast<int>(node.member().weight());
  }
  if (node.has_own()) member.weight = static_cast<int>(own.weight());
  member.leaves = own.leaving() || own.holding().stops();
  const int share = member.slots.Count();
  if (own.has_holding()) {
    member.served = SlotsUpTo(own.holding().slots(), share);
    member.releasing = SlotsUpTo(own.holding().releasing(), kSlotCount);
  } else {
    member.served = shard != nullptr && (shard->led() || !node.has_own()) ? share : 0;
    member.releasing = member.yields || member.leaves
                           ? share
                           : Common(member.slots, SlotsIn(node.member().revoked())).Count();
  }
  if (!IsOnline(node)) member.served = 0;
  return member;
}

void ComparePartitions(GroupSummary& summary) {
  std::map<int, std::pair<int, int>> support;  // Slots and members, by the number of partitions.
  for (const GroupSummary::Member& member : summary.members) {
    if (!member.partitions || !member.IsPresent()) continue;
    auto& [slots, members] = support[*member.partitions];
    slots += member.slots.Count();
    ++members;
  }
  if (support.empty()) return;
  summary.partitions_differ = support.size() > 1;
  summary.partitions = Partitions(
      std::ranges::max_element(support, {}, [](const auto& one) { return one.second; })->first);
}

}  // namespace

const char* GroupSummary::Member::StateWord() const {
  if (!IsOnline(*node)) return Word(node->health());
  if (node->member().joins()) return "joining";
  if (leaves) return "leaving";
  return yields ? "yielding" : "online";
}

const GroupSummary::Member* GroupSummary::Find(const std::string& id) const {
  const auto found =
      std::ranges::find_if(members, [&](const Member& member) { return member.node->id() == id; });
  return found == members.end() ? nullptr : &*found;
}

GroupSummary SummaryOfGroup(const Overview& overview) {
  std::map<std::string, const Overview::Shard*> shards;
  for (const Overview::Shard& shard : overview.shards()) shards[shard.primary()] = &shard;
  const bool decides = overview.record().member() && overview.spare_voters() >= 0;
  GroupSummary summary;
  int served = 0;
  for (const Overview::Node& node : overview.nodes()) {
    GroupSummary::Member& member =
        summary.members.emplace_back(SummaryOfMember(node, shards[node.id()]));
    if (!decides) member.served = 0;
    served += member.served;
    if (overview.record().member() && node.health() != Overview::Node::FAILED &&
        !node.member().joins())
      ++summary.living;
  }
  summary.unowned = std::max(kSlotCount - served, 0);
  for (const Overview::GroupState::Fence& fence : overview.group_state().fences())
    summary.fenced += SlotsUpTo(fence.slots(), kSlotCount - summary.fenced);
  ComparePartitions(summary);
  return summary;
}

const char* ArbiterWord(const Overview& overview) {
  const auto any = [&](const auto& is) { return std::ranges::any_of(overview.nodes(), is); };
  if (any([](const auto& node) { return !node.own().arbiter_trouble().empty(); })) return "trouble";
  return any([](const auto& node) { return node.own().has_arbiter(); }) ? "ok" : "none";
}

}  // namespace clusterkit::admin
