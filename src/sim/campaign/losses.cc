#include "sim/campaign/losses.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "engine/record/note.h"

namespace clusterkit::sim {
namespace {

struct Remains {
  Name machine;
  record::Saved saved;
};
using RemainsById = std::map<NodeId, Remains>;

RemainsById ReadDisks(uint64_t cluster_id, const Cluster& cluster) {
  RemainsById disks;
  for (const Name& name : cluster.names()) {
    const PersistentState state = cluster.DiskOf(name).value_or(PersistentState());
    std::optional<record::Saved> saved = record::DecodeSaved(state.record);
    if (saved && saved->consensus && saved->consensus->committed->cluster == cluster_id)
      disks.emplace(state.self, Remains{name, *std::move(saved)});
  }
  return disks;
}

// A soft reset leaves a member its id and nothing else, although the node gets the metadata again
// when it is met. A member that has had no life yet had nothing to lose.
bool HasLostItsState(const record::Seat& member, const record::Saved& saved) {
  return member.life != 0 && saved.consensus->self != member && saved.former_life == 0;
}

bool LacksMajority(const record::Version& version, const RemainsById& disks) {
  // A node whose file is a copy resumes its seat only when all members can tell what they hold.
  const bool all_there = std::ranges::all_of(version.content->members, [&](const auto& member) {
    const auto disk = disks.find(member.seat.node);
    return disk != disks.end() && !HasLostItsState(member.seat, disk->second.saved);
  });
  const auto is_there = [&](const record::Seat& voter) {
    const auto disk = disks.find(voter.node);
    if (disk == disks.end()) return false;
    const record::Saved& saved = disk->second.saved;
    return saved.consensus->self == voter || (all_there && saved.former_life == voter.life);
  };
  return !version.voters.IsQuorum(is_there);
}

bool HasInSyncCopy(const record::Row& row, const record::Content& content, const RemainsById& disks,
                   const Workload& workload) {
  return std::ranges::any_of(content.members, [&](const record::Member& member) {
    const auto disk = disks.find(member.seat.node);
    if (member.shard != row.shard || disk == disks.end()) return false;
    const Name& machine = disk->second.machine;
    const std::optional<uint64_t> copy = workload.CopyOf(machine);
    const bool named = copy ? row.in_sync.Admits({member.seat.node, *copy})
                            : row.in_sync.AdmitsCopyAt(member.seat.node);
    const std::optional<Progress> progress = workload.ProgressOf(machine);
    return named && (!progress || progress->synced || row.primary == member.seat.node);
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
  record::VersionPtr newest;
  for (const auto& [id, disk] : disks) {
    const record::VersionPtr& accepted = disk.saved.consensus->accepted;
    if (newest == nullptr || accepted->stamp > newest->stamp) newest = accepted;
  }
  if (newest == nullptr) return {};
  const record::Content& content = *newest->content;
  Losses losses{LacksMajority(*newest, disks), content.orphaned};
  for (const record::Row& row : content.rows) {
    if (HasInSyncCopy(row, content, disks, workload)) continue;
    losses.slots.Add(row.slots);
    // The keys of these slots may have gone ahead.
    for (const record::Row& source : content.rows) {
      const auto entry = std::ranges::find(source.exports, row.shard, &record::Export::to);
      if (entry != source.exports.end()) losses.slots.Add(entry->slots);
    }
  }
  return losses;
}

bool LacksInSyncSet(const Cluster& cluster, const Name& name) {
  const PersistentState state = cluster.DiskOf(name).value_or(PersistentState());
  const std::optional<record::Saved> saved = record::DecodeSaved(state.record);
  if (!saved || !saved->consensus) return false;
  const record::Row* row = saved->consensus->committed->content->RowOf(state.self);
  return row != nullptr && row->in_sync.open();
}

}  // namespace clusterkit::sim
