#include "metadata/content.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

#include "metadata/shard_index.h"

namespace clusterkit::metadata {
namespace {

// No election gets this far.
constexpr uint64_t kGreatest = uint64_t{1} << 62;

template <typename Items, typename KeyOf = std::identity>
bool Ascends(const Items& items, KeyOf key_of = {}) {
  return std::ranges::adjacent_find(items, std::ranges::greater_equal(), key_of) == items.end();
}

bool IsSound(const ShardDescriptor& shard, const Content& content) {
  const Replica* hosted = shard.hosted ? content.hosted.Find(shard.primary_id()) : nullptr;
  return content.Has(shard.primary_id()) && (hosted == nullptr || !hosted->leaving) &&
         (shard.successor.IsZero() || content.Has({shard.successor, shard.id})) &&
         metadata::IsSound(shard.in_sync) &&
         std::max({shard.term, shard.config_epoch, shard.in_sync.term}) <= content.epoch &&
         shard.exports.size() <= kMaxExports && shard.arrivals.size() <= kMaxSuccessions;
}

bool IsSound(const Member& member, const Content& content) {
  const ShardDescriptor* shard = content.Find(member.shard);
  return shard != nullptr && !shard->hosted;
}

bool IsSound(const Replica& replica, const Content& content) {
  const ShardDescriptor* shard = content.Find(replica.id.shard);
  const Member* node = content.Find(replica.id.node);
  return shard != nullptr && shard->hosted && node != nullptr &&
         node->id.storage_id == replica.storage_id;
}

// All but the members and the shards.
bool HeadIsSound(const Version& version) {
  if (version.content == nullptr || version.voters.size() == 0 || version.cluster == 0)
    return false;
  const Content& content = *version.content;
  const auto is_member = [&](const MemberId& voter) {
    return content.members.Find(voter.node) != nullptr;
  };
  if (const std::optional<VoterSwap>& swap = version.voters.swap;
      swap && (swap->outgoing == swap->incoming || !version.HasVoter(swap->outgoing) ||
               !version.HasVoter(swap->incoming)))
    return false;
  return std::max({content.epoch.value, content.round, version.stamp.term, version.stamp.number,
                   content.token_base}) <= kGreatest &&
         content.vacancies.size() <= kMaxSuccessions &&
         (content.config == nullptr || content.config->IsSound()) &&
         content.fences.size() <= kSlotCount && content.slow.size() <= kMaxMembers &&
         Ascends(content.slow, &SlowNode::node) && content.max_voters > 0 &&
         content.members.size() <= kMaxMembers && content.hosted.size() <= kMaxHosted &&
         content.copies <= kMaxCopies && content.departed.size() <= kMaxDeparted &&
         Ascends(version.voters.ids, &MemberId::node) &&
         std::ranges::all_of(version.voters, is_member);
}

}  // namespace

std::optional<absl::Duration> Content::SlownessOf(const NodeId& node) const {
  const auto found = std::ranges::lower_bound(slow, node, {}, &SlowNode::node);
  return found != slow.end() && found->node == node ? found->wait : std::nullopt;
}

bool Content::Has(const ReplicaId& id) const {
  const Member* member = members.Find(id.node);
  return (member != nullptr && member->shard == id.shard) || hosted.Find(id) != nullptr;
}

std::vector<ShardId> Content::HostedBy(const NodeId& node) const {
  std::vector<ShardId> ids;
  for (const Replica& replica : hosted) {
    if (replica.id.node == node) ids.push_back(replica.id.shard);
  }
  return ids;
}

std::vector<NodeId> Content::RingAround(const NodeId& member) const {
  if (!group || members.Find(member) == nullptr) return {};
  const size_t place = members.IndexOf(member), count = members.size();
  return {members.At((place + count - 1) % count).id.node, members.At((place + 1) % count).id.node};
}

const Member* Content::Find(const NodeId& id) const { return members.Find(id); }
Member* Content::Find(const NodeId& id) { return members.Find(id); }

const ShardDescriptor* Content::Find(const ShardId& shard) const { return shards.Find(shard); }
ShardDescriptor* Content::Find(const ShardId& shard) { return shards.Find(shard); }

const ShardDescriptor* Content::ShardOf(const NodeId& member) const {
  const Member* found = Find(member);
  return found == nullptr ? nullptr : Find(found->shard);
}

const Departed* Content::FindDeparted(const NodeId& id) const {
  const auto found = std::ranges::find(departed, id, &Departed::id);
  return found == departed.end() ? nullptr : &*found;
}

SlotSet Content::Owned() const {
  SlotSet owned;
  for (const ShardDescriptor& shard : shards) shard.slots.AddTo(owned);
  return owned;
}

bool Content::HasData(const ShardDescriptor& shard) const {
  const auto exports_to_it = [&](const ShardDescriptor& source) {
    return std::ranges::contains(source.exports, shard.id, &Export::to);
  };
  return !shard.slots.Empty() || std::ranges::any_of(shards, exports_to_it);
}

bool Content::HasOneShardEach() const {
  const auto was_led = [](const ShardDescriptor& shard) {
    return shard.most_copies > 0 || !shard.in_sync.open();
  };
  return hosted.empty() && std::ranges::any_of(shards, was_led);
}

bool Content::IsSplitting(const ShardDescriptor& shard) const {
  const ShardDescriptor* parent = Find(shard.parent);
  return parent != nullptr && !parent->exports.empty() && parent->exports.front().to == shard.id;
}

CopySet UnprovenSet(Epoch term) { return {term, 0, {CopyId()}}; }

bool IsSound(const CopySet& set) {
  return set.members.size() <= kMaxCopies && Ascends(set.members);
}

bool IsSound(const Version& version) {
  if (!HeadIsSound(version)) return false;
  const Content& content = *version.content;
  SlotSet owned;
  for (const ShardDescriptor& shard : content.shards) {
    if (!IsSound(shard, content) || shard.slots.Intersects(owned)) return false;
    shard.slots.AddTo(owned);
  }
  const auto is_sound = [&](const auto& entry) { return IsSound(entry, content); };
  return std::ranges::all_of(content.members, is_sound) &&
         std::ranges::all_of(content.hosted, is_sound);
}

bool IsSound(const Version& version, const Content& made_from, const ShardIndex* index) {
  if (index != nullptr && &index->content() != &made_from) index = nullptr;
  if (!HeadIsSound(version)) return false;
  const Content& content = *version.content;
  bool sound = true;
  // Otherwise an entry that has not changed may rest on one that has.
  bool local = content.epoch >= made_from.epoch;
  SlotSet freed, taken;
  std::vector<ShardId> shards_gone;
  content.shards.ForEachChange(
      made_from.shards, [&](const ShardDescriptor* was, const ShardDescriptor* descriptor) {
        if (descriptor == nullptr) {
          was->slots.AddTo(freed);
          return shards_gone.push_back(was->id);
        }
        local = local && (was == nullptr || was->hosted == descriptor->hosted);
        if (!local) return;
        sound = sound && IsSound(*descriptor, content) && !descriptor->slots.Intersects(taken);
        descriptor->slots.AddTo(taken);
        if (was != nullptr) was->slots.AddTo(freed);
      });
  const auto check = [&](const auto* entry) {
    sound = sound && (!local || entry == nullptr || IsSound(*entry, content));
  };
  content.members.ForEachChange(made_from.members, [&](const Member* was, const Member* member) {
    // Replicas rest on the member id of their node.
    const bool id_gone = was != nullptr && (member == nullptr || was->id != member->id);
    const bool may_host = id_gone && !content.hosted.empty();
    local = local && (!may_host || index != nullptr);
    check(member);
    if (was != nullptr) check(content.Find(was->shard));
    if (!local || !may_host) return;
    for (const ShardId& shard : index->HostedBy(was->id.node))
      check(content.hosted.Find(ReplicaId{was->id.node, shard}));
  });
  content.hosted.ForEachChange(made_from.hosted, [&](const Replica* was, const Replica* replica) {
    check(replica);
    if (was != nullptr) check(content.Find(was->id.shard));
  });
  taken.Remove(freed);
  if (!local || (index == nullptr && (!shards_gone.empty() || !taken.Empty())))
    return IsSound(version);
  for (const ShardId& shard : shards_gone) {
    for (const NodeId& node : index->NodesOf(shard)) sound = sound && !content.Has({node, shard});
  }
  return sound && (taken.Empty() || !taken.Intersects(index->owned()));
}

}  // namespace clusterkit::metadata
