#include "engine/placement/board.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

namespace clusterkit::placement {

const Holder* Row::On(SiteIndex site) const {
  const auto found = std::ranges::find(holders, site, &Holder::site);
  return found == holders.end() ? nullptr : &*found;
}

bool Row::Keeps(SiteIndex site) const { return std::ranges::contains(kept, site); }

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

absl::StatusOr<Board> Board::Make(const Layout& layout, const Policy& policy) {
  Board board(policy);
  absl::Status status = CheckRanges(layout, policy);
  if (status.ok()) status = board.ReadNodes(layout);
  if (status.ok()) status = board.ReadShards(layout);
  if (!status.ok()) return status;
  board.ChooseKept();
  if (board.RefuseLeaves()) board.ChooseKept();
  board.CountStepsUnderWay();
  return board;
}

std::optional<SiteIndex> Board::FindSite(const NodeId& id) const {
  const auto found = std::ranges::lower_bound(
      sites, id, {}, [](const Site& site) -> const NodeId& { return site.member->id; });
  if (found == sites.end() || found->member->id != id) return std::nullopt;
  return static_cast<SiteIndex>(found - sites.begin());
}

std::optional<RowIndex> Board::FindRow(const ShardId& id) const {
  const auto found = std::ranges::lower_bound(
      rows, id, {}, [](const Row& row) -> const ShardId& { return row.shard->id; });
  if (found == rows.end() || found->shard->id != id) return std::nullopt;
  return static_cast<RowIndex>(found - rows.begin());
}

void Board::ChooseKept() {
  for (Site& site : sites) {
    site.held = site.kept = 0;
    site.load = 0;
  }
  for (Row& row : rows) {
    row.kept.clear();
    row.kept.reserve(row.holders.size());
    for (const Holder& holder : row.holders) {
      Site& site = sites[holder.site];
      ++site.held;
      if (!site.Keeps()) continue;
      row.kept.push_back(holder.site);
      ++site.kept;
      site.load += row.size;
    }
  }
  for (Row& row : rows) {
    // The load comes after the primary, or each handover could call for the next.
    const auto dispensable = [&](SiteIndex site) {
      return std::make_tuple(sites[site].leaving, CrowdingAt(site, row.kept),
                             IdOf(site) == row.shard->outgoing,
                             row.On(site)->state == Copy::State::kFilling, !sites[site].online,
                             site != row.leader, sites[site].Level());
    };
    while (row.kept.size() > wanted()) Unkeep(row, std::ranges::max(row.kept, {}, dispensable));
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

void Board::Unkeep(Row& row, SiteIndex site) {
  if (std::erase(row.kept, site) == 0) return;
  --sites[site].kept;
  sites[site].load -= row.size;
}

bool Board::RefuseLeaves() {
  const auto leaves = [&](const Holder& holder) { return sites[holder.site].leaving; };
  std::vector<RowIndex> needy;
  std::vector<size_t> needy_on(sites.size());
  size_t lacking = 0;
  for (RowIndex i = 0; i < rows.size(); ++i) {
    const Row& row = rows[i];
    if (row.kept.size() >= needed() || std::ranges::none_of(row.holders, leaves)) continue;
    const size_t lacks = needed() - row.kept.size();
    if (PlacesFor(row, lacks) < lacks) {
      pinned.push_back(i);
    } else {
      needy.push_back(i);
      lacking += lacks;
      for (const Holder& holder : row.holders) ++needy_on[holder.site];
    }
  }
  // Each of the other rows has places enough, but they may all count on the same ones.
  size_t room = 0;
  for (const SiteIndex site : open) {
    const int free = sites[site].member->capacity - sites[site].kept;
    room += std::min(static_cast<size_t>(free), needy.size() - needy_on[site]);
  }
  if (room < lacking) pinned.insert(pinned.end(), needy.begin(), needy.end());
  std::ranges::sort(pinned);
  for (const RowIndex i : pinned) {
    for (const Holder& holder : rows[i].holders) sites[holder.site].refused = leaves(holder);
  }
  return !pinned.empty();
}

void Board::CountStepsUnderWay() {
  const auto takes_writes = [&](const Row& row) {
    return sites[row.primary].online && Living(row) >= needed() && !LacksZone(row);
  };
  for (Row& row : rows) {
    ++sites[row.leader].leads;
    if (row.shard->successor) ++handovers;
    for (const Holder& holder : row.holders) {
      if (holder.state != Copy::State::kFilling) continue;
      sites[holder.site].incoming += row.shard->bytes;
      if (!sites[holder.site].online || !sites[row.primary].online || LacksZone(row)) continue;
      ++moves;
      ++sites[holder.site].moves;
      ++sites[row.primary].moves;
    }
    const std::optional<RowIndex> source =
        row.shard->split_from ? FindRow(*row.shard->split_from) : std::nullopt;
    if (!source) continue;
    // A split that waits must not stand in the way of other moves, least of all of its repair.
    if (!takes_writes(row) || !takes_writes(rows[*source])) {
      row.stalled = rows[*source].stalled = true;
      continue;
    }
    ++moves;
    for (const Holder& holder : row.holders) {
      if (holder.state != Copy::State::kFilling) ++sites[holder.site].moves;
    }
    if (row.On(rows[*source].primary) == nullptr) ++sites[rows[*source].primary].moves;
  }
}

Crowding Board::CrowdingAt(SiteIndex site, const std::vector<SiteIndex>& others,
                           std::optional<SiteIndex> without) const {
  Crowding crowding;
  for (const SiteIndex other : others) {
    if (sites[other].zone != sites[site].zone || other == site || other == without) continue;
    ++crowding.zone;
    if (sites[other].host == sites[site].host) ++crowding.host;
  }
  return crowding;
}

bool Board::Lives(const Row& row, SiteIndex site) const {
  const Holder* holder = row.On(site);
  return holder != nullptr && holder->state == Copy::State::kInSync && sites[site].online;
}

size_t Board::Living(const Row& row) const {
  return static_cast<size_t>(std::ranges::count_if(row.holders, [&](const Holder& holder) {
    return holder.state == Copy::State::kInSync && sites[holder.site].online;
  }));
}

bool Board::LacksZone(const Row& row) const {
  return policy_->min_zones > 1 && std::ranges::all_of(row.holders, [&](const Holder& holder) {
           return sites[holder.site].silent || sites[holder.site].zone == sites[row.primary].zone;
         });
}

bool Board::Healthy(const Row& row) const {
  if (row.stalled || !sites[row.primary].online) return false;
  return std::ranges::all_of(row.kept, [&](SiteIndex site) {
    return sites[site].online && !sites[site].leaving &&
           row.On(site)->state != Copy::State::kBehind;
  });
}

bool Board::Idle(const Row& row) const {
  return !row.taken && !row.splitting && row.holders.size() == row.kept.size() &&
         Living(row) == row.kept.size();
}

bool Board::MayHandOver(const Row& row) const {
  const auto fills = [this](const Holder& holder) {
    return holder.state == Copy::State::kFilling && sites[holder.site].online;
  };
  return !row.taken && !row.splitting && sites[row.primary].online &&
         std::ranges::none_of(row.holders, fills);
}

size_t Board::PlacesFor(const Row& row, size_t most) const {
  size_t places = 0;
  for (const SiteIndex site : open) {
    if (places == most) break;
    if (sites[site].Open() && sites[site].MayFit(row.shard->bytes) && row.On(site) == nullptr)
      ++places;
  }
  return places;
}

void Board::BeginCopy(Row& row, SiteIndex to, std::optional<SiteIndex> from, Reason reason) {
  AddCopy add{IdOf(to)};
  if (from) {
    add.replaces = IdOf(*from);
    Unkeep(row, *from);
  }
  steps.push_back({row.shard->id, add, reason, row.shard->bytes});
  row.taken = true;
  row.holders.insert(std::ranges::upper_bound(row.holders, to, {}, &Holder::site),
                     {to, Copy::State::kFilling});
  row.kept.push_back(to);
  ++sites[to].held;
  ++sites[to].kept;
  sites[to].load += row.size;
  sites[to].incoming += row.shard->bytes;
  ++moves;
  ++sites[to].moves;
  ++sites[row.primary].moves;
}

// The room that a removal makes is not used before the next call, so that steps need no order.
void Board::BeginRemoval(Row& row, SiteIndex site, Reason reason) {
  steps.push_back({row.shard->id, RemoveCopy{IdOf(site)}, reason});
  row.taken = true;
}

void Board::BeginHandover(Row& row, SiteIndex to, Reason reason) {
  steps.push_back({row.shard->id, HandOver{IdOf(to)}, reason});
  row.taken = true;
  --sites[row.leader].leads;
  ++sites[to].leads;
  row.leader = to;
  ++handovers;
}

}  // namespace clusterkit::placement
