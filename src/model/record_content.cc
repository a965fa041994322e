#include "model/record_content.h"

#include <algorithm>
#include <cstdint>
#include <functional>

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
  return primary != nullptr && primary->shard == row.shard && record::IsSound(row.in_sync) &&
         std::max({row.term, row.config_epoch, row.in_sync.term}) <= content.epoch &&
         row.exports.size() <= kMaxExports;
}

}  // namespace

const Member* Content::Find(const NodeId& id) const { return FindIn(members, id, IdOf); }
Member* Content::Find(const NodeId& id) { return FindIn(members, id, IdOf); }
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
  const auto has_row = [&](const Member& member) { return content.Find(member.shard) != nullptr; };
  const auto is_member = [&](const Seat& voter) { return content.Find(voter.node) != nullptr; };
  return std::ranges::all_of(content.members, has_row) &&
         std::ranges::all_of(version.voters, is_member);
}

}  // namespace clusterkit::record
