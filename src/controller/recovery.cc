#include "controller/recovery.h"

#include <cstdint>
#include <memory>
#include <tuple>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/successor_rank.h"
#include "controller/proposal.h"

namespace clusterkit::metadata {
namespace {

bool MayLead(const ShardDescriptor& shard, const Survivor& survivor) {
  const NodeId& id = survivor.id.node;
  const bool in_sync = survivor.copy == 0 ? shard.in_sync.AdmitsCopyAt(id)
                                          : shard.in_sync.Admits({id, survivor.copy});
  return in_sync && (survivor.progress.synced || shard.primary == id);
}

// A recovery also takes a copy that is not synced, if the shard has no other.
SuccessorRank RankOf(const Survivor& survivor) {
  const Progress& progress = survivor.progress;
  return {.synced = progress.synced, .history = progress.history, .offset = progress.offset};
}

// A command that names the copy of `shard` at `node`.
MetadataCommand Naming(const NodeId& node, const ShardDescriptor& shard, MetadataCommand command) {
  command.node = node;
  if (shard.hosted) command.shard = shard.id;
  return command;
}

// A survivor of the shard that has the fewest slots, but has some.
const Survivor* BestSurvivor(const Content& content, const Survivors& survivors) {
  const Survivor* successor = nullptr;
  int fewest = 0;
  for (const Survivor& survivor : survivors) {
    const ShardDescriptor& shard = *content.Find(survivor.shard);
    const SlotRuns& slots = shard.slots;
    const int count = slots.Empty() ? kSlotCount + 1 : slots.Count();
    const bool witness = !shard.hosted && content.Find(survivor.id.node)->witness;
    if (witness || (successor != nullptr && count >= fewest)) continue;
    successor = &survivor;
    fewest = count;
  }
  return successor;
}

// The keys that have gone ahead to a lost shard are lost, and their slots stay where they are.
void GiveUpArrivals(const ShardDescriptor& lost, const Content& content, const Survivors& survivors,
                    Recovery& recovery) {
  SlotSet slots;
  for (const ShardDescriptor& source : content.shards) {
    for (const Export& entry : source.exports) {
      // The slots of a source that is lost as well go to the successor.
      if (entry.to != lost.id || !std::ranges::contains(survivors, source.id, &Survivor::shard))
        continue;
      slots.Add(entry.slots);
      recovery.commands.push_back(
          Naming(source.primary, source, {MetadataCommand::Kind::kSalvageSlots, entry.slots}));
    }
  }
  if (slots.Empty() && !lost.slots.Empty() && !content.IsSplitting(lost)) return;
  recovery.plan.shards.push_back({lost.id, slots, /*all_data=*/false});
  for (const Member& member : content.members) {
    if (member.shard == lost.id)
      recovery.commands.push_back({MetadataCommand::Kind::kForget, {}, member.id.node});
  }
}

}  // namespace

Recovery PlanRecovery(const Version& version, const Survivors& survivors) {
  const Content& content = *version.content;
  Recovery recovery;
  RecoveryPlan& plan = recovery.plan;
  plan.cluster_id = version.cluster;
  const auto survives = [&](const MemberId& voter) {
    return std::ranges::contains(survivors, voter, &Survivor::id);
  };
  if (!version.voters.IsQuorum(survives)) {
    for (const MemberId& voter : version.voters) {
      if (!survives(voter)) plan.lost_voters.push_back(voter.node);
    }
  }
  if (content.group) return recovery;

  const Survivor* successor = BestSurvivor(content, survivors);
  const auto give_up = [&](const ShardId& shard, const SlotSet& slots) {
    if (successor == nullptr || slots.Empty()) return;
    plan.shards.push_back({shard, slots, /*all_data=*/true});
    recovery.commands.push_back(Naming(successor->id.node, *content.Find(successor->shard),
                                       {MetadataCommand::Kind::kSalvageSlots, slots}));
  };
  give_up(ShardId(), content.orphaned);
  absl::btree_map<ShardId, std::vector<const Survivor*>> by_shard;
  for (const Survivor& survivor : survivors) by_shard[survivor.shard].push_back(&survivor);
  for (const ShardDescriptor& descriptor : content.shards) {
    const Survivor* freshest = nullptr;
    bool heals = !content.HasData(descriptor);
    size_t restarted = 0;
    for (const Survivor* one : by_shard[descriptor.id]) {
      const Survivor& survivor = *one;
      // A copy that has restarted leads only if a majority of the in-sync set vouches for it.
      if (MayLead(descriptor, survivor))
        heals =
            heals || !survivor.unverified || 2 * ++restarted > descriptor.in_sync.members.size();
      if (freshest == nullptr || RankOf(survivor).Precedes(RankOf(*freshest))) freshest = &survivor;
    }
    if (heals) continue;
    if (freshest == nullptr) {
      give_up(descriptor.id, descriptor.slots);
      GiveUpArrivals(descriptor, content, survivors, recovery);
      continue;
    }
    plan.shards.push_back({descriptor.id, descriptor.slots, !freshest->progress.synced});
    recovery.commands.push_back(
        Naming(freshest->id.node, descriptor,
               {.kind = MetadataCommand::Kind::kWaive, .number = descriptor.term.value}));
  }
  return recovery;
}

VersionPtr NextGeneration(const Version& base, const MemberId& maker, uint64_t cluster,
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
    content.config = last->Renumbered(last->version + kEpochGap);
  if (content.group) proposal.ForgetOrigins();
  proposal.Reassign(maker);
  content.removed_at = base.stamp.number + 1;
  for (ShardDescriptor& shard : content.shards) {
    shard.in_sync.tainted = true;
    shard.elected_process = shard.elected_copy = 0;
    shard.fenced_at = base.stamp.number + 1;
  }
  proposal.SetVoters({maker});
  for (const MetadataCommand& command : commands) {
    if (command.kind == MetadataCommand::Kind::kWaive)
      proposal.Waive(proposal.CopyNamedBy(command));
    if (command.kind == MetadataCommand::Kind::kForget)
      proposal.Remove(command.node, /*retired=*/false);
    if (command.kind == MetadataCommand::Kind::kSalvageSlots)
      proposal.Transfer(command.slots, proposal.CopyNamedBy(command), /*without_data=*/true);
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

}  // namespace clusterkit::metadata
