#include "engine/record/recovery.h"

#include <cstdint>
#include <memory>
#include <tuple>
#include <vector>

#include "engine/record/proposal.h"
#include "model/successor_rank.h"

namespace clusterkit::record {
namespace {

bool MayLead(const Row& row, const Survivor& survivor) {
  const NodeId& id = survivor.seat.node;
  const bool in_sync =
      survivor.copy == 0 ? row.in_sync.AdmitsCopyAt(id) : row.in_sync.Admits({id, survivor.copy});
  return in_sync && (survivor.progress.synced || row.primary == id);
}

// A recovery also takes a copy that is not synced, if the shard has no other.
SuccessorRank RankOf(const Survivor& survivor) {
  const Progress& progress = survivor.progress;
  return {.synced = progress.synced, .history = progress.history, .offset = progress.offset};
}

// A survivor of the shard that has the fewest slots, but has some.
const Survivor* Heir(const Content& content, const Survivors& survivors) {
  const Survivor* heir = nullptr;
  int fewest = 0;
  for (const auto& [id, survivor] : survivors) {
    const SlotRuns& slots = content.RowOf(id)->slots;
    const int count = slots.Empty() ? kSlotCount + 1 : slots.Count();
    if (content.Find(id)->witness || (heir != nullptr && count >= fewest)) continue;
    heir = &survivor;
    fewest = count;
  }
  return heir;
}

// The keys that have gone ahead to a lost shard are lost, and their slots stay where they are.
void GiveUpArrivals(const Row& lost, const Content& content, const Survivors& survivors,
                    Recovery& recovery) {
  SlotSet slots;
  for (const Row& source : content.rows) {
    for (const Export& entry : source.exports) {
      const auto holds_source = [&](const auto& survivor) {
        return content.Find(survivor.first)->shard == source.shard;
      };
      // The slots of a source that is lost as well go to the heir.
      if (entry.to != lost.shard || std::ranges::none_of(survivors, holds_source)) continue;
      slots.Add(entry.slots);
      recovery.commands.push_back(
          {MetadataCommand::Kind::kSalvageSlots, entry.slots, source.primary});
    }
  }
  if (slots.Empty() && !lost.slots.Empty() && !content.IsSplitting(lost)) return;
  recovery.plan.shards.push_back({lost.shard, slots, /*all_data=*/false});
  for (const Member& member : content.members) {
    if (member.shard == lost.shard)
      recovery.commands.push_back({MetadataCommand::Kind::kForget, {}, member.seat.node});
  }
}

}  // namespace

Recovery PlanRecovery(const Version& version, const Survivors& survivors) {
  const Content& content = *version.content;
  Recovery recovery;
  RecoveryPlan& plan = recovery.plan;
  plan.cluster_id = version.cluster;
  const auto survives = [&](const Seat& voter) {
    const auto found = survivors.find(voter.node);
    return found != survivors.end() && found->second.seat == voter;
  };
  if (!version.voters.IsQuorum(survives)) {
    for (const Seat& voter : version.voters) {
      if (!survives(voter)) plan.lost_voters.push_back(voter.node);
    }
  }
  if (content.group) return recovery;

  const Survivor* heir = Heir(content, survivors);
  const auto give_up = [&](const ShardId& shard, const SlotSet& slots) {
    if (heir == nullptr || slots.Empty()) return;
    plan.shards.push_back({shard, slots, /*all_data=*/true});
    recovery.commands.push_back({MetadataCommand::Kind::kSalvageSlots, slots, heir->seat.node});
  };
  give_up(ShardId(), content.orphaned);
  absl::btree_map<ShardId, std::vector<const Survivor*>> by_shard;
  for (const auto& [id, survivor] : survivors)
    by_shard[content.Find(id)->shard].push_back(&survivor);
  for (const Row& row : content.rows) {
    const Survivor* freshest = nullptr;
    bool heals = !content.HasData(row);
    size_t restarted = 0;
    for (const Survivor* one : by_shard[row.shard]) {
      const Survivor& survivor = *one;
      // A copy that has restarted leads only if a majority of the in-sync set vouches for it.
      if (MayLead(row, survivor))
        heals = heals || !survivor.unverified || 2 * ++restarted > row.in_sync.members.size();
      if (freshest == nullptr || RankOf(survivor).Precedes(RankOf(*freshest))) freshest = &survivor;
    }
    if (heals) continue;
    if (freshest == nullptr) {
      give_up(row.shard, row.slots);
      GiveUpArrivals(row, content, survivors, recovery);
      continue;
    }
    plan.shards.push_back({row.shard, row.slots, !freshest->progress.synced});
    recovery.commands.push_back(
        {MetadataCommand::Kind::kWaive, {}, freshest->seat.node, row.term.value});
  }
  return recovery;
}

VersionPtr NextGeneration(const Version& base, const Seat& maker, uint64_t cluster,
                          const std::vector<MetadataCommand>& commands) {
  Proposal proposal(base);
  Content& content = proposal.Edit();
  content.phase = Content::Phase::kProvisional;
  content.generation = {content.generation.count + 1, base.cluster, base.stamp, LastingId(base)};
  content.epoch.value += kEpochGap;
  // A primary that survives keeps its epoch, while the lost side may have had a successor for it.
  // The member of a group gets a new epoch with each lease.
  constexpr uint64_t kGreatestSound = uint64_t{1} << 62;
  if (!content.group)
    content.token_base = std::min(content.token_base + content.epoch.value, kGreatestSound);
  if (const std::shared_ptr<const GroupConfig> last = content.config)
    content.config =
        std::make_shared<GroupConfig>(GroupConfig{last->version + kEpochGap, last->value});
  proposal.Reassign(maker);
  content.removed_at = base.stamp.number + 1;
  for (Row& row : content.rows) {
    row.in_sync.tainted = true;
    row.elected_process = row.elected_copy = 0;
    row.fenced_at = base.stamp.number + 1;
  }
  proposal.SetVoters({maker});
  for (const MetadataCommand& command : commands) {
    if (command.kind == MetadataCommand::Kind::kWaive) proposal.Waive(command.node);
    if (command.kind == MetadataCommand::Kind::kForget)
      proposal.Remove(command.node, /*retired=*/false);
    if (command.kind == MetadataCommand::Kind::kSalvageSlots)
      proposal.Transfer(command.slots, command.node, /*without_data=*/true);
  }
  const Stamp stamp{base.stamp.term + 1, base.stamp.number + 1};
  return std::make_shared<const Version>(Version{cluster, stamp, {maker}, proposal.Take()});
}

bool Outranks(const Version& other, const Version& own) {
  const Generation& theirs = other.content->generation;
  const Generation& ours = own.content->generation;
  if (theirs.parent == own.cluster) return own.stamp <= theirs.base;
  // Two operators have acted at once. A provisional generation has decided nothing yet.
  if (theirs.parent != ours.parent || own.content->phase != Content::Phase::kProvisional)
    return false;
  return other.content->phase == Content::Phase::kInForce ||
         std::tie(theirs.base, other.cluster) > std::tie(ours.base, own.cluster);
}

}  // namespace clusterkit::record
