#include "controller/failover/replica_reports.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "base/overloaded.h"
#include "base/status_macros.h"
#include "base/successor_rank.h"

namespace clusterkit::metadata {
namespace {

constexpr int kShardsPerNode = 2;

int64_t CountLedBy(const NodeId& node, const Content& content) {
  return std::ranges::count_if(content.shards, [&](const ShardDescriptor& shard) {
    return shard.hosted && shard.primary == node;
  });
}

}  // namespace

const ReplicaReport* ReportOf(const ReplicaId& replica, HeardFrom heard) {
  const Report* report = heard(replica.node);
  if (report == nullptr || report->hosting == nullptr) return nullptr;
  const std::vector<ReplicaReport>& replicas = report->hosting->replicas;
  const auto found = std::ranges::lower_bound(replicas, replica.shard, {}, &ReplicaReport::shard);
  return found != replicas.end() && found->shard == replica.shard ? &*found : nullptr;
}

health::Evidence EvidenceIn(const Report& report, const Content& content, bool backs_off) {
  const bool isolated = report.hosting != nullptr && report.hosting->isolated;
  return {.silent = isolated,
          .probation = content.SlownessOf(report.id.node),
          .suspected = report.unheard || backs_off};
}

Successor ChooseSuccessor(const Content& content, const ShardDescriptor& shard,
                          const std::vector<NodeId>& among, HeardFrom heard) {
  Successor successor;
  SuccessorRank first;
  for (const Replica& candidate : content.ReplicasOf(shard.id)) {
    const NodeId& id = candidate.id.node;
    if (id == shard.primary) continue;
    if (!among.empty() && !std::ranges::contains(among, id)) continue;
    const ReplicaReport* replica = ReportOf(candidate.id, heard);
    if (replica == nullptr || replica->copy == 0) continue;
    // A shard without a set has had no safe write, so it may begin anew without data.
    if (!shard.in_sync.open() && !(replica->synced && shard.in_sync.Admits({id, replica->copy})))
      continue;
    // A recovery has emptied the set of a shard that does have data.
    if (!replica->synced && shard.in_sync.tainted && content.HasData(shard)) continue;
    const Report& report = *heard(id);
    successor.final = successor.final && !replica->linked;
    const SuccessorRank rank{.synced = replica->synced,
                             .agrees = !replica->differs,
                             .receives = replica->linked,
                             .history = replica->history,
                             .offset = replica->offset,
                             .stays = !candidate.leaving && WantsPrimaries(report, content),
                             .preferred = !report.hosting->standby,
                             .primaries = CountLedBy(report.id.node, content),
                             .id = id};
    if (successor.best && !rank.Precedes(first)) continue;
    first = rank;
    successor.differs = replica->differs;
    successor.best = {ElectRequest::Cause::kPrimaryFailed, id, report.process, replica->copy,
                      shard.term};
  }
  return successor;
}

std::vector<placement::Shard> ShardsToPlace(const Content& content, HeardFrom heard,
                                            bool far_counts) {
  using State = placement::Copy::State;
  absl::btree_map<ShardId, placement::Shard> shards;
  absl::btree_set<ShardId> measured;
  for (const Replica& replica : content.hosted) {
    const ShardDescriptor& descriptor = *content.Find(replica.id.shard);
    if (replica.leaving || !content.HasData(descriptor)) continue;
    placement::Shard& shard = shards[descriptor.id];
    const NodeId& node = replica.id.node;
    const bool leads = node == descriptor.primary;
    const bool named = !descriptor.in_sync.open() && descriptor.in_sync.AdmitsCopyAt(node);
    const State other = replica.filling ? State::kFilling : State::kBehind;
    const ReplicaReport* report = ReportOf(replica.id, heard);
    // A far copy enters no in-sync set that can spare it, so no step may wait for that.
    const bool follows =
        content.IsFar(node) && report != nullptr && report->synced && report->linked;
    shard.copies.push_back(
        {node, leads || named || (follows && far_counts) ? State::kInSync : other});
    if (node == descriptor.successor) shard.successor = node;
    if (node == descriptor.outgoing) shard.outgoing = node;
    // The primary's size and load count. While these are unknown, those of any replica do.
    if (report != nullptr && (leads || shard.bytes == 0))
      shard.bytes = std::min(report->bytes, placement::kMaxShardBytes);
    if (report != nullptr && report->load && (leads || !measured.contains(descriptor.id))) {
      shard.load = std::min(*report->load, placement::kMaxLoad);
      measured.insert(descriptor.id);
    }
    if (!leads) continue;
    shard.id = descriptor.id;
    shard.slots = descriptor.slots;
    shard.primary = node;
    if (content.IsSplitting(descriptor)) shard.split_from = descriptor.parent;
  }
  std::vector<placement::Shard> list;
  list.reserve(shards.size());
  for (auto& [id, shard] : shards) list.push_back(std::move(shard));
  return list;
}

bool WantsPrimaries(const Report& report, const Content& content) {
  return !content.IsOnProbation(report.id.node) && !report.departs && !report.unheard &&
         (report.hosting == nullptr || !report.hosting->yields);
}

placement::Policy PolicyOf(const Options& options, absl::Duration replace_after,
                           const Content& content) {
  placement::Policy policy;
  policy.copies = static_cast<int>(content.copies);
  policy.min_copies = std::min(options.min_copies, policy.copies);
  if (options.min_copies_rises && policy.min_copies > 0)
    policy.min_copies =
        static_cast<int>(std::clamp<uint64_t>(content.most_copies, 1, policy.min_copies));
  policy.node_timeout = options.node_timeout;
  policy.replace_after = std::max(replace_after, options.node_timeout);
  // The metadata has room for so many replicas, also for those that moves add for a while.
  policy.shards_per_node = content.hosted.size() <= kMaxHosted * 3 / 4 ? kShardsPerNode : 0;
  policy.max_moves = kMostMoves;
  return policy;
}

absl::StatusOr<std::vector<Proposal::HostedShard>> FirstShards(const SlotSet& slots, size_t count,
                                                               std::vector<placement::Member> nodes,
                                                               const placement::Policy& policy,
                                                               Rng& rng) {
  std::erase_if(nodes, [](const placement::Member& node) { return !node.online || node.witness; });
  if (nodes.empty()) return std::vector<Proposal::HostedShard>();
  for (placement::Member& node : nodes) {
    node.since = absl::InfiniteDuration();
    node.leaving = false;
    node.free_bytes = UINT64_MAX;  // A shard that begins with one copy would make do with one.
  }
  const auto total = static_cast<size_t>(slots.Count());
  placement::Layout layout{std::move(nodes), std::vector<placement::Shard>(std::min(count, total))};
  size_t dealt = 0;
  slots.ForEach(
      [&](SlotId slot) { layout.shards[dealt++ * layout.shards.size() / total].slots.Add(slot); });
  size_t turn = 0;
  for (placement::Shard& shard : layout.shards) {
    shard.id = ShardId::Random(rng);
    shard.primary = layout.nodes[turn++ % layout.nodes.size()].id;
    shard.copies = {{shard.primary}};
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(const placement::Forecast rest,
                              placement::PlanToRest(layout, policy));
  std::vector<Proposal::HostedShard> shards;
  for (const placement::Shard& shard : rest.layout.shards) {
    shards.push_back({shard.id, shard.slots, {shard.primary}});
    for (const placement::Copy& copy : shard.copies) {
      if (copy.node != shard.primary) shards.back().nodes.push_back(copy.node);
    }
  }
  return shards;
}

placement::Step Begin(placement::Step step, Proposal& proposal, Rng& rng) {
  if (auto* split = std::get_if<placement::Split>(&step.action))
    split->new_shard = ShardId::Random(rng);
  const ShardId& shard = step.shard;
  const Overloaded begin{[&](const placement::AddCopy& add) {
                           if (proposal.content().hosted.size() == kMaxHosted) return;
                           proposal.Host(add.node, shard, /*filling=*/true);
                           proposal.Edit().Find(shard)->outgoing = add.replaces.value_or(NodeId());
                         },
                         [&](const placement::RemoveCopy& remove) {
                           proposal.Edit().hosted.Find(ReplicaId{remove.node, shard})->leaving =
                               true;
                         },
                         [&](const placement::HandOver& hand_over) {
                           proposal.Edit().Find(shard)->successor = hand_over.node;
                         },
                         [&](const placement::Split& split) {
                           if (proposal.content().hosted.size() + split.nodes.size() > kMaxHosted)
                             return;
                           Proposal::HostedShard child{split.new_shard, {}, split.nodes};
                           for (const SlotRange& range : split.slots) child.slots.Add(range);
                           proposal.Split(shard, child);
                         }};
  std::visit(begin, step.action);
  return step;
}

}  // namespace clusterkit::metadata
