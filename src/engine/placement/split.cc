// The pass that makes more shards as the cluster grows.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "clusterkit/random.h"
#include "engine/placement/board.h"

namespace clusterkit::placement {
namespace {

// Twice the pairs of copies that share a zone, and a host.
Crowding CrowdingOf(const Board& board, const std::vector<SiteIndex>& group) {
  Crowding sum;
  for (const SiteIndex site : group) {
    const Crowding crowding = board.CrowdingAt(site, group);
    sum.zone += crowding.zone;
    sum.host += crowding.host;
  }
  return sum;
}

// The room for copies that no repair has a claim to, even if no absent node returns.
int64_t SpareRoom(const Board& board, size_t copies) {
  int64_t room = 0;
  for (const Site& site : board.sites) {
    if (!site.Stays()) continue;
    room += site.online ? std::max(0, site.member->capacity - site.kept) : -site.kept;
  }
  for (const Row& row : board.rows)
    room -= static_cast<int64_t>(copies - std::min(copies, row.kept.size()));
  return room;
}

// Up to `copies` sites for the half that leaves `row`.
std::vector<SiteIndex> NewGroup(const Board& board, const Row& row, size_t copies) {
  const int64_t half = SizeOf(row.shard->bytes / 2);
  std::vector<SiteIndex> group;
  while (group.size() < copies) {
    std::optional<std::tuple<Crowding, int64_t, SiteIndex>> best;
    for (const SiteIndex index : board.open) {
      const Site& site = board.sites[index];
      if (!site.settled || !site.CanTakeNow() || std::ranges::contains(group, index)) continue;
      if (!site.Fits(row.shard->bytes / 2)) continue;
      const int64_t relief = row.Keeps(index) ? row.size - half : 0;
      const std::tuple rank(board.CrowdingAt(index, group), site.Level(half / 2 - relief), index);
      if (!best || rank < *best) best = rank;
    }
    if (!best) break;
    group.push_back(std::get<2>(*best));
  }
  return group;
}

// The generator serves as a hash function: it is seeded with the input.
ShardId UnusedId(const Board& board, const Shard& parent) {
  uint64_t seed = parent.slots.Digest();
  for (const uint8_t byte : parent.id.bytes) seed = Rng(seed ^ byte).Next();
  Rng hash(seed);
  ShardId id = ShardId::Random(hash);
  while (board.FindRow(id)) id = ShardId::Random(hash);
  return id;
}

void BeginSplit(Board& board, Row& row, std::vector<SiteIndex> group, int slots) {
  std::ranges::stable_sort(group, {}, [&](SiteIndex site) {
    return std::pair(!board.sites[site].may_lead, board.sites[site].LeadLevel(+1));
  });
  Split split{UnusedId(board, *row.shard), {}, UpperSlots(row.shard->slots, slots).Ranges()};
  const int64_t half = SizeOf(row.shard->bytes / 2);
  for (const SiteIndex site : row.kept) board.sites[site].load -= row.size - half;
  for (const SiteIndex index : group) {
    Site& site = board.sites[index];
    split.nodes.push_back(site.member->id);
    site.load += half;
    site.incoming += row.shard->bytes / 2;
    ++site.held;
    ++site.kept;
    ++site.moves;
  }
  if (!std::ranges::contains(group, row.primary)) ++board.sites[row.primary].moves;
  ++board.sites[group.front()].leads;
  ++board.moves;
  row.size = half;
  row.taken = true;
  board.steps.push_back({row.shard->id, std::move(split), Reason::kTooFewShards,
                         row.shard->bytes / 2 * group.size()});
}

}  // namespace

bool SplitShards(Board& board) {
  const auto nodes = static_cast<size_t>(std::ranges::count_if(board.sites, &Site::Stays));
  const size_t target = static_cast<size_t>(std::min<uint64_t>(
      kMaxShards, uint64_t{nodes} * static_cast<uint64_t>(board.policy().shards_per_node)));
  const size_t copies = std::min(board.wanted(), nodes);
  if (board.rows.size() >= target || copies < board.needed()) return true;

  std::vector<int> slots;
  slots.reserve(board.rows.size());
  for (const Row& row : board.rows) slots.push_back(row.shard->slots.Count());
  int64_t room = SpareRoom(board, copies);
  for (size_t shards = board.rows.size(); shards < target; ++shards) {
    room -= static_cast<int64_t>(copies);
    if (room < 0) return true;
    // The largest shard is next, even if it has to be waited for: so they stay of similar size.
    std::optional<RowIndex> largest;
    for (RowIndex i = 0; i < board.rows.size(); ++i) {
      const Row& row = board.rows[i];
      if (slots[i] < 2 || row.stalled || board.sites[row.primary].gone) continue;
      if (!largest ||
          std::pair(row.size, slots[i]) > std::pair(board.rows[*largest].size, slots[*largest])) {
        largest = i;
      }
    }
    if (!largest) return true;
    Row& row = board.rows[*largest];
    const std::vector<SiteIndex> group = NewGroup(board, row, copies);
    // The slots that move must survive as much as before.
    if (row.kept.size() != copies || group.size() < copies || !board.Healthy(row) ||
        CrowdingOf(board, group) > CrowdingOf(board, row.kept)) {
      return true;
    }
    const auto may_fill = [&](SiteIndex site) { return board.MayFill(row, site); };
    const bool cleared = std::ranges::all_of(row.holders, [&](const Holder& holder) {
      return row.Keeps(holder.site) ? board.Lives(row, holder.site) : board.sites[holder.site].gone;
    });
    if (row.taken || row.splitting || !cleared || !std::ranges::all_of(group, may_fill))
      return false;
    BeginSplit(board, row, group, slots[*largest] / 2);
    slots[*largest] -= slots[*largest] / 2;
  }
  return true;
}

}  // namespace clusterkit::placement
