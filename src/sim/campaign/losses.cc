#include "sim/campaign/losses.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "metadata/control_message.h"

namespace clusterkit::sim {
namespace {

struct Remains {
  Name machine;
  metadata::Saved saved;
};
using RemainsById = std::map<NodeId, Remains>;

RemainsById ReadDisks(uint64_t cluster_id, const Cluster& cluster) {
  RemainsById disks;
  for (const Name& name : cluster.names()) {
    const PersistentState state = cluster.DiskOf(name).value_or(PersistentState());
    std::optional<metadata::Saved> saved = metadata::DecodeSaved(state.record);
    if (saved && saved->raft && saved->raft->committed->cluster == cluster_id)
      disks.emplace(state.self, Remains{name, *std::move(saved)});
  }
  return disks;
}

// A soft reset leaves a member its id and nothing else, although the node gets the metadata again
// when it is met. A member that has had no life yet had nothing to lose.
bool HasLostItsState(const metadata::MemberId& member, const metadata::Saved& saved) {
  return member.storage_id != 0 && saved.raft->self != member && saved.former_storage_id == 0;
}

bool LacksMajority(const metadata::Version& version, const RemainsById& disks) {
  // A node whose file is a copy resumes its seat only when all members can tell what they hold.
  const bool all_there = std::ranges::all_of(version.content->members, [&](const auto& member) {
    const auto disk = disks.find(member.id.node);
    return disk != disks.end() && !HasLostItsState(member.id, disk->second.saved);
  });
  const auto is_there = [&](const metadata::MemberId& voter) {
    const auto disk = disks.find(voter.node);
    if (disk == disks.end()) return false;
    const metadata::Saved& saved = disk->second.saved;
    return saved.raft->self == voter || (all_there && saved.former_storage_id == voter.storage_id);
  };
  return !version.voters.IsQuorum(is_there);
}

bool HasInSyncCopy(const metadata::ShardDescriptor& shard, const metadata::Content& content,
                   const RemainsById& disks, const Workload& workload) {
  return std::ranges::any_of(content.members, [&](const metadata::Member& member) {
    const auto disk = disks.find(member.id.node);
    if (member.shard != shard.id || disk == disks.end()) return false;
    const Name& machine = disk->second.machine;
    const std::optional<uint64_t> copy = workload.CopyOf(machine);
    const bool named = copy ? shard.in_sync.Admits({member.id.node, *copy})
                            : shard.in_sync.AdmitsCopyAt(member.id.node);
    const std::optional<Progress> progress = workload.ProgressOf(machine);
    return named && (!progress || progress->synced || shard.primary == member.id.node);
  });
}

}  // namespace

bool Losses::Justify(const RecoveryPlan& plan) const {
  if (majority) return !plan.empty();
  const auto is_lost = [this](const RecoveryPlan::Shard& shard) {
    SlotSet kept = shard.slots;
    kept.Remove(slots);
    return kept.Empty();
  };
  return !plan.empty() && plan.lost_voters.empty() && std::ranges::all_of(plan.shards, is_lost);
}

Losses CountLosses(uint64_t cluster_id, const Cluster& cluster, const Workload& workload) {
  const RemainsById disks = ReadDisks(cluster_id, cluster);
  // A list of voters counts from when it is accepted.
  metadata::VersionPtr newest;
  for (const auto& [id, disk] : disks) {
    const metadata::VersionPtr& accepted = disk.saved.raft->accepted;
    if (newest == nullptr || accepted->stamp > newest->stamp) newest = accepted;
  }
  if (newest == nullptr) return {};
  const metadata::Content& content = *newest->content;
  Losses losses{LacksMajority(*newest, disks), content.orphaned};
  for (const metadata::ShardDescriptor& shard : content.shards) {
    if (HasInSyncCopy(shard, content, disks, workload)) continue;
    losses.slots.Add(shard.slots);
    // The keys of these slots may have gone ahead.
    for (const metadata::ShardDescriptor& source : content.shards) {
      const auto entry = std::ranges::find(source.exports, shard.id, &metadata::Export::to);
      if (entry != source.exports.end()) losses.slots.Add(entry->slots);
    }
  }
  return losses;
}

bool LacksInSyncSet(const Cluster& cluster, const Name& name) {
  const PersistentState state = cluster.DiskOf(name).value_or(PersistentState());
  const std::optional<metadata::Saved> saved = metadata::DecodeSaved(state.record);
  if (!saved || !saved->raft) return false;
  const metadata::ShardDescriptor* shard = saved->raft->committed->content->ShardOf(state.self);
  return shard != nullptr && shard->in_sync.open();
}

}  // namespace clusterkit::sim
