#include "controller/placement/draft_layout.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

namespace clusterkit::placement {

const Holder* DraftShard::On(SiteIndex site) const {
  const auto found = std::ranges::find(holders, site, &Holder::site);
  return found == holders.end() ? nullptr : &*found;
}

bool DraftShard::Keeps(SiteIndex site) const { return std::ranges::contains(kept, site); }

int64_t SizeOf(uint64_t bytes) {
  return static_cast<int64_t>(std::max(bytes, kSmallShardBytes) >> 16);
}

SlotSet UpperSlots(const SlotSet& slots, int count) {
  SlotSet upper;
  int below = slots.Count() - count;
  slots.ForEach([&](SlotId slot) {
    if (below-- <= 0) upper.Add(slot);
  });
  return upper;
}

absl::StatusOr<DraftLayout> DraftLayout::Make(const Layout& layout, const Policy& policy) {
  DraftLayout draft(policy);
  absl::Status status = CheckRanges(layout, policy);
  if (status.ok()) status = draft.ReadNodes(layout);
  if (status.ok()) status = draft.ReadShards(layout);
  if (!status.ok()) return status;
  draft.ChooseKept();
  if (draft.RefuseLeaves()) draft.ChooseKept();
  draft.CountStepsUnderWay();
  return draft;
}

std::optional<SiteIndex> DraftLayout::FindSite(const NodeId& id) const {
  const auto found = std::ranges::lower_bound(
      sites, id, {}, [](const Site& site) -> const NodeId& { return site.member->id; });
  if (found == sites.end() || found->member->id != id) return std::nullopt;
  return static_cast<SiteIndex>(found - sites.begin());
}

std::optional<ShardIndex> DraftLayout::FindShard(const ShardId& id) const {
  const auto found = std::ranges::lower_bound(
      shards, id, {}, [](const DraftShard& shard) -> const ShardId& { return shard.input->id; });
  if (found == shards.end() || found->input->id != id) return std::nullopt;
  return static_cast<ShardIndex>(found - shards.begin());
}

void DraftLayout::ChooseKept() {
  for (Site& site : sites) {
    site.held = site.kept = 0;
    site.load = 0;
  }
  for (DraftShard& shard : shards) {
    shard.kept.clear();
    shard.kept.reserve(shard.holders.size());
    for (const Holder& holder : shard.holders) {
      Site& site = sites[holder.site];
      ++site.held;
      if (!site.Keeps()) continue;
      shard.kept.push_back(holder.site);
      ++site.kept;
      site.load += shard.size;
    }
  }
  for (DraftShard& shard : shards) {
    // The load comes after the primary, or each handover could call for the next.
    const auto dispensable = [&](SiteIndex site) {
      return std::make_tuple(sites[site].leaving, CrowdingAt(site, shard.kept),
                             IdOf(site) == shard.input->outgoing,
                             shard.On(site)->state == Copy::State::kFilling, !sites[site].online,
                             site != shard.leader, sites[site].Level());
    };
    while (shard.kept.size() > wanted())
      Unkeep(shard, std::ranges::max(shard.kept, {}, dispensable));
  }
  open.clear();
  open_zones.clear();
  std::vector<bool> seen(sites.size());
  for (SiteIndex site = 0; site < sites.size(); ++site) {
    if (!sites[site].Open()) continue;
    open.push_back(site);
    if (!seen[sites[site].zone]) open_zones.push_back(sites[site].zone);
    seen[sites[site].zone] = true;
  }
}

void DraftLayout::Unkeep(DraftShard& shard, SiteIndex site) {
  if (std::erase(shard.kept, site) == 0) return;
  --sites[site].kept;
  sites[site].load -= shard.size;
}

bool DraftLayout::RefuseLeaves() {
  const auto leaves = [&](const Holder& holder) { return sites[holder.site].leaving; };
  std::vector<ShardIndex> needy;
  std::vector<size_t> needy_on(sites.size());
  size_t lacking = 0;
  for (ShardIndex i = 0; i < shards.size(); ++i) {
    const DraftShard& shard = shards[i];
    if (shard.kept.size() >= needed() || std::ranges::none_of(shard.holders, leaves)) continue;
    const size_t lacks = needed() - shard.kept.size();
    if (PlacesFor(shard, lacks) < lacks) {
      pinned.push_back(i);
    } else {
      needy.push_back(i);
      lacking += lacks;
      for (const Holder& holder : shard.holders) ++needy_on[holder.site];
    }
  }
  // Each of the other shards has places enough, but they may all count on the same ones.
  size_t room = 0;
  for (const SiteIndex site : open) {
    const int free = sites[site].member->capacity - sites[site].kept;
    room += std::min(static_cast<size_t>(free), needy.size() - needy_on[site]);
  }
  if (room < lacking) pinned.insert(pinned.end(), needy.begin(), needy.end());
  std::ranges::sort(pinned);
  for (const ShardIndex i : pinned) {
    for (const Holder& holder : shards[i].holders) sites[holder.site].refused = leaves(holder);
  }
  return !pinned.empty();
}

void DraftLayout::CountStepsUnderWay() {
  const auto takes_writes = [&](const DraftShard& shard) {
    return sites[shard.primary].online && Living(shard) >= needed() && !LacksZone(shard);
  };
  for (DraftShard& shard : shards) {
    ++sites[shard.leader].leads;
    if (shard.input->successor) ++handovers;
    for (const Holder& holder : shard.holders) {
      if (holder.state != Copy::State::kFilling) continue;
      sites[holder.site].incoming += shard.input->bytes;
      if (!sites[holder.site].online || !sites[shard.primary].online || LacksZone(shard)) continue;
      ++moves;
      ++sites[holder.site].moves;
      ++sites[shard.primary].moves;
    }
    const std::optional<ShardIndex> source =
        shard.input->split_from ? FindShard(*shard.input->split_from) : std::nullopt;
    if (!source) continue;
    // A split that waits must not stand in the way of other moves, least of all of its repair.
    if (!takes_writes(shard) || !takes_writes(shards[*source])) {
      shard.stalled = shards[*source].stalled = true;
      continue;
    }
    ++moves;
    for (const Holder& holder : shard.holders) {
      if (holder.state != Copy::State::kFilling) ++sites[holder.site].moves;
    }
    if (shard.On(shards[*source].primary) == nullptr) ++sites[shards[*source].primary].moves;
  }
}

Crowding DraftLayout::CrowdingAt(SiteIndex site, const std::vector<SiteIndex>& others,
                                 std::optional<SiteIndex> without) const {
  Crowding crowding;
  for (const SiteIndex other : others) {
    if (sites[other].zone != sites[site].zone || other == site || other == without) continue;
    ++crowding.zone;
    if (sites[other].host == sites[site].host) ++crowding.host;
  }
  return crowding;
}

bool DraftLayout::Lives(const DraftShard& shard, SiteIndex site) const {
  const Holder* holder = shard.On(site);
  return holder != nullptr && holder->state == Copy::State::kInSync && sites[site].online;
}

size_t DraftLayout::Living(const DraftShard& shard) const {
  return static_cast<size_t>(std::ranges::count_if(shard.holders, [&](const Holder& holder) {
    return holder.state == Copy::State::kInSync && sites[holder.site].online;
  }));
}

bool DraftLayout::LacksZone(const DraftShard& shard) const {
  return policy_->min_zones > 1 && std::ranges::all_of(shard.holders, [&](const Holder& holder) {
           return sites[holder.site].silent || sites[holder.site].zone == sites[shard.primary].zone;
         });
}

bool DraftLayout::Healthy(const DraftShard& shard) const {
  if (shard.stalled || !sites[shard.primary].online) return false;
  return std::ranges::all_of(shard.kept, [&](SiteIndex site) {
    return sites[site].online && !sites[site].leaving &&
           shard.On(site)->state != Copy::State::kBehind;
  });
}

bool DraftLayout::Idle(const DraftShard& shard) const {
  return !shard.taken && !shard.splitting && shard.holders.size() == shard.kept.size() &&
         Living(shard) == shard.kept.size();
}

bool DraftLayout::MayHandOver(const DraftShard& shard) const {
  const auto fills = [this](const Holder& holder) {
    return holder.state == Copy::State::kFilling && sites[holder.site].online;
  };
  return !shard.taken && !shard.splitting && sites[shard.primary].online &&
         std::ranges::none_of(shard.holders, fills);
}

size_t DraftLayout::PlacesFor(const DraftShard& shard, size_t most) const {
  size_t places = 0;
  for (const SiteIndex site : open) {
    if (places == most) break;
    if (sites[site].Open() && sites[site].MayFit(shard.input->bytes) && shard.On(site) == nullptr)
      ++places;
  }
  return places;
}

void DraftLayout::BeginCopy(DraftShard& shard, SiteIndex to, std::optional<SiteIndex> from,
                            Reason reason) {
  AddCopy add{IdOf(to)};
  if (from) {
    add.replaces = IdOf(*from);
    Unkeep(shard, *from);
  }
  steps.push_back({shard.input->id, add, reason, shard.input->bytes});
  shard.taken = true;
  shard.holders.insert(std::ranges::upper_bound(shard.holders, to, {}, &Holder::site),
                       {to, Copy::State::kFilling});
  shard.kept.push_back(to);
  ++sites[to].held;
  ++sites[to].kept;
  sites[to].load += shard.size;
  sites[to].incoming += shard.input->bytes;
  ++moves;
  ++sites[to].moves;
  ++sites[shard.primary].moves;
}

// The room that a removal makes is not used before the next call, so that steps need no order.
void DraftLayout::BeginRemoval(DraftShard& shard, SiteIndex site, Reason reason) {
  steps.push_back({shard.input->id, RemoveCopy{IdOf(site)}, reason});
  shard.taken = true;
}

void DraftLayout::BeginHandover(DraftShard& shard, SiteIndex to, Reason reason) {
  steps.push_back({shard.input->id, HandOver{IdOf(to)}, reason});
  shard.taken = true;
  --sites[shard.leader].leads;
  ++sites[to].leads;
  shard.leader = to;
  ++handovers;
}

}  // namespace clusterkit::placement
