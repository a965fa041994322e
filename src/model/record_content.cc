#include "model/record_content.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

namespace clusterkit::record {
namespace {

// No election gets this far.
constexpr uint64_t kGreatest = uint64_t{1} << 62;

template <typename Items, typename Key, typename KeyOf>
auto* FindIn(Items& items, const Key& key, KeyOf key_of) {
  const auto found = std::ranges::lower_bound(items, key, {}, key_of);
  return found != items.end() && std::invoke(key_of, *found) == key ? &*found : nullptr;
}

template <typename Items, typename KeyOf = std::identity>
bool Ascends(const Items& items, KeyOf key_of = {}) {
  return std::ranges::adjacent_find(items, std::ranges::greater_equal(), key_of) == items.end();
}

const NodeId& IdOf(const Member& member) { return member.seat.node; }

bool IsSound(const Row& row, const Content& content) {
  const Member* primary = content.Find(row.primary);
  const Member* successor = content.Find(row.successor);
  const bool has_successor = successor != nullptr && successor->shard == row.shard;
  return primary != nullptr && primary->shard == row.shard && !primary->leaving &&
         (row.successor.IsZero() || has_successor) && record::IsSound(row.in_sync) &&
         std::max({row.term, row.config_epoch, row.in_sync.term}) <= content.epoch &&
         row.exports.size() <= kMaxExports;
}

bool HostedAreSound(const Content& content) {
  if (content.hosted.size() > kMaxHosted || !Ascends(content.hosted, IdOf)) return false;
  const auto in_own_kind = [&](const Member& member, bool hosted) {
    const Row* row = content.Find(member.shard);
    return row != nullptr && content.IsHosted(row->primary) == hosted &&
           content.Find(member.seat.node) == &member;
  };
  const auto has_host = [&](const Member& replica) {
    const Member* host = FindIn(content.members, HostOf(replica), IdOf);
    return host != nullptr && host->seat.life == replica.seat.life && in_own_kind(replica, true);
  };
  return content.copies <= kMaxCopies && std::ranges::all_of(content.hosted, has_host) &&
         std::ranges::all_of(content.members,
                             [&](const Member& member) { return in_own_kind(member, false); });
}

}  // namespace

NodeId ReplicaAt(const NodeId& host, const ShardId& shard) {
  NodeId id;
  std::ranges::transform(host.bytes, shard.bytes, id.bytes.begin(), std::bit_xor<uint8_t>());
  return id;
}

bool Content::IsHosted(const NodeId& id) const { return FindIn(hosted, id, IdOf) != nullptr; }

std::vector<NodeId> Content::HostedBy(const NodeId& host) const {
  std::vector<NodeId> replicas;
  for (const Member& replica : hosted) {
    if (HostOf(replica) == host) replicas.push_back(replica.seat.node);
  }
  return replicas;
}

const Member* Content::Find(const NodeId& id) const {
  const Member* member = FindIn(members, id, IdOf);
  return member != nullptr ? member : FindIn(hosted, id, IdOf);
}
Member* Content::Find(const NodeId& id) {
  Member* member = FindIn(members, id, IdOf);
  return member != nullptr ? member : FindIn(hosted, id, IdOf);
}
const Row* Content::Find(const ShardId& shard) const { return FindIn(rows, shard, &Row::shard); }
Row* Content::Find(const ShardId& shard) { return FindIn(rows, shard, &Row::shard); }

const Row* Content::RowOf(const NodeId& member) const {
  const Member* found = Find(member);
  return found == nullptr ? nullptr : Find(found->shard);
}

const Departed* Content::FindDeparted(const NodeId& id) const {
  const auto found = std::ranges::find(departed, id, &Departed::id);
  return found == departed.end() ? nullptr : &*found;
}

SlotSet Content::Owned() const {
  SlotSet owned;
  for (const Row& row : rows) owned.Add(row.slots);
  return owned;
}

bool Content::HasData(const Row& row) const {
  const auto exports_to_it = [&](const Row& source) {
    return std::ranges::find(source.exports, row.shard, &Export::to) != source.exports.end();
  };
  return !row.slots.Empty() || std::ranges::any_of(rows, exports_to_it);
}

bool Content::HasOneShardEach() const {
  const auto was_led = [](const Row& row) { return row.most_copies > 0 || !row.in_sync.open(); };
  return hosted.empty() && std::ranges::any_of(rows, was_led);
}

bool Content::IsSplitting(const Row& row) const {
  const Row* parent = Find(row.parent);
  return parent != nullptr && !parent->exports.empty() && parent->exports.front().to == row.shard;
}

CopySet UnprovenSet(Epoch term) { return {term, 0, {CopyId()}}; }

bool IsSound(const CopySet& set) {
  return set.members.size() <= kMaxCopies && Ascends(set.members);
}

bool IsSound(const Version& version) {
  if (version.content == nullptr || version.voters.empty() || version.cluster == 0) return false;
  const Content& content = *version.content;
  if (std::max({content.epoch.value, content.round, version.stamp.term, version.stamp.number}) >
      kGreatest)
    return false;
  if (content.max_voters == 0 || content.members.size() > kMaxMembers) return false;
  if (content.departed.size() > kMaxDeparted || !Ascends(version.voters, &Seat::node)) return false;
  if (!Ascends(content.members, IdOf) || !Ascends(content.rows, &Row::shard)) return false;
  SlotSet owned;
  for (const Row& row : content.rows) {
    if (!IsSound(row, content) || owned.Intersects(row.slots)) return false;
    owned.Add(row.slots);
  }
  const auto is_member = [&](const Seat& voter) {
    return FindIn(content.members, voter.node, IdOf) != nullptr;
  };
  return HostedAreSound(content) && std::ranges::all_of(version.voters, is_member);
}

}  // namespace clusterkit::record
