// The pass that makes more shards as the cluster grows.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "clusterkit/random.h"
#include "controller/placement/draft_layout.h"

namespace clusterkit::placement {
namespace {

// Twice the pairs of copies that share a zone, and a host.
Crowding CrowdingOf(const DraftLayout& draft, const std::vector<SiteIndex>& group) {
  Crowding sum;
  for (const SiteIndex site : group) {
    const Crowding crowding = draft.CrowdingAt(site, group);
    sum.zone += crowding.zone;
    sum.host += crowding.host;
  }
  return sum;
}

// The room for copies that no repair has a claim to, even if no absent node returns.
int64_t SpareRoom(const DraftLayout& draft, size_t copies) {
  int64_t room = 0;
  for (const Site& site : draft.sites) {
    if (!site.Stays()) continue;
    room += site.online ? std::max(0, site.member->capacity - site.kept) : -site.kept;
  }
  for (const DraftShard& shard : draft.shards)
    room -= static_cast<int64_t>(copies - std::min(copies, shard.kept.size()));
  return room;
}

// Up to `copies` sites for the half that leaves `shard`.
std::vector<SiteIndex> NewGroup(const DraftLayout& draft, const DraftShard& shard, size_t copies) {
  const int64_t half = SizeOf(shard.input->bytes / 2);
  std::vector<SiteIndex> group;
  while (group.size() < copies) {
    std::optional<std::tuple<Crowding, int64_t, SiteIndex>> best;
    for (const SiteIndex index : draft.open) {
      const Site& site = draft.sites[index];
      if (!site.settled || !site.CanTakeNow() || std::ranges::contains(group, index)) continue;
      if (!site.Fits(shard.input->bytes / 2)) continue;
      const int64_t relief = shard.Keeps(index) ? shard.size - half : 0;
      const std::tuple rank(draft.CrowdingAt(index, group), site.Level(half / 2 - relief), index);
      if (!best || rank < *best) best = rank;
    }
    if (!best) break;
    group.push_back(std::get<2>(*best));
  }
  return group;
}

// The generator serves as a hash function: it is seeded with the input.
ShardId UnusedId(const DraftLayout& draft, const Shard& parent) {
  uint64_t seed = parent.slots.Digest();
  for (const uint8_t byte : parent.id.bytes) seed = Rng(seed ^ byte).Next();
  Rng hash(seed);
  ShardId id = ShardId::Random(hash);
  while (draft.FindShard(id)) id = ShardId::Random(hash);
  return id;
}

void BeginSplit(DraftLayout& draft, DraftShard& shard, std::vector<SiteIndex> group, int slots) {
  std::ranges::stable_sort(group, {}, [&](SiteIndex site) {
    return std::pair(!draft.sites[site].may_lead, draft.sites[site].LeadLevel(+1));
  });
  Split split{UnusedId(draft, *shard.input), {}, UpperSlots(shard.input->slots, slots).Ranges()};
  const int64_t half = SizeOf(shard.input->bytes / 2);
  for (const SiteIndex site : shard.kept) draft.sites[site].load -= shard.size - half;
  for (const SiteIndex index : group) {
    Site& site = draft.sites[index];
    split.nodes.push_back(site.member->id);
    site.load += half;
    site.incoming += shard.input->bytes / 2;
    ++site.held;
    ++site.kept;
    ++site.moves;
  }
  if (!std::ranges::contains(group, shard.primary)) ++draft.sites[shard.primary].moves;
  ++draft.sites[group.front()].leads;
  ++draft.moves;
  shard.size = half;
  shard.taken = true;
  draft.steps.push_back({shard.input->id, std::move(split), Reason::kTooFewShards,
                         shard.input->bytes / 2 * group.size()});
}

}  // namespace

bool SplitShards(DraftLayout& draft) {
  const auto nodes = static_cast<size_t>(std::ranges::count_if(draft.sites, &Site::Stays));
  const size_t target = static_cast<size_t>(std::min<uint64_t>(
      kMaxShards, uint64_t{nodes} * static_cast<uint64_t>(draft.policy().shards_per_node)));
  const size_t copies = std::min(draft.wanted(), nodes);
  if (draft.shards.size() >= target || copies < draft.needed()) return true;

  std::vector<int> slots;
  slots.reserve(draft.shards.size());
  for (const DraftShard& shard : draft.shards) slots.push_back(shard.input->slots.Count());
  int64_t room = SpareRoom(draft, copies);
  for (size_t shards = draft.shards.size(); shards < target; ++shards) {
    room -= static_cast<int64_t>(copies);
    if (room < 0) return true;
    // The largest shard is next, even if it has to be waited for: so they stay of similar size.
    std::optional<ShardIndex> largest;
    for (ShardIndex i = 0; i < draft.shards.size(); ++i) {
      const DraftShard& shard = draft.shards[i];
      if (slots[i] < 2 || shard.stalled || draft.sites[shard.primary].gone) continue;
      if (!largest || std::pair(shard.size, slots[i]) >
                          std::pair(draft.shards[*largest].size, slots[*largest])) {
        largest = i;
      }
    }
    if (!largest) return true;
    DraftShard& shard = draft.shards[*largest];
    const std::vector<SiteIndex> group = NewGroup(draft, shard, copies);
    // The slots that move must survive as much as before.
    if (shard.kept.size() != copies || group.size() < copies || !draft.Healthy(shard) ||
        CrowdingOf(draft, group) > CrowdingOf(draft, shard.kept)) {
      return true;
    }
    const auto may_fill = [&](SiteIndex site) { return draft.MayFill(shard, site); };
    const bool cleared = std::ranges::all_of(shard.holders, [&](const Holder& holder) {
      return shard.Keeps(holder.site) ? draft.Lives(shard, holder.site)
                                      : draft.sites[holder.site].gone;
    });
    if (shard.taken || shard.splitting || !cleared || !std::ranges::all_of(group, may_fill))
      return false;
    BeginSplit(draft, shard, group, slots[*largest] / 2);
    slots[*largest] -= slots[*largest] / 2;
  }
  return true;
}

}  // namespace clusterkit::placement
