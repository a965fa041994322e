// The passes that decide what a shard survives: its number of copies, and their zones and hosts.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/placement/board.h"

namespace clusterkit::placement {
namespace {

// A search looks at every node, so a pass gives up when so many have ended at a busy one.
constexpr int kMaxFruitlessSearches = 64;

// The copies that are, or soon will be, good for a safe write.
size_t Responsive(const Board& board, const Row& row) {
  if (board.LacksZone(row)) return 0;
  return static_cast<size_t>(std::ranges::count_if(
      row.holders, [&](const Holder& holder) { return !board.sites[holder.site].silent; }));
}

// Whether the row has an extra copy for the time of an absence. Loads are misleading until then.
bool HasStopgap(const Board& board, const Row& row) {
  size_t staying = 0;
  bool absent = false;
  for (const Holder& holder : row.holders) {
    const Site& site = board.sites[holder.site];
    if (!site.Keeps()) continue;
    ++staying;
    absent = absent || site.silent;
  }
  return absent && staying > board.wanted();
}

bool MayGrow(const Board& board, const Row& row) {
  return board.sites[row.primary].online && row.holders.size() < kMaxListedCopies;
}

// The best site for a copy, in the place of `from` if that is given. Unless the copy is urgent,
// this may be a site that is away or still full: waiting is better than sharing a zone.
std::optional<SiteIndex> BestPlace(const Board& board, const Row& row,
                                   std::optional<SiteIndex> from, bool urgent) {
  std::optional<SiteIndex> best;
  std::tuple<Crowding, bool, int64_t> best_rank;
  for (const SiteIndex index : board.open) {
    const Site& site = board.sites[index];
    if ((urgent ? !site.CanTakeNow() : !site.Open()) || !site.Fits(row.shard->bytes)) continue;
    if (site.zone == board.sites[row.primary].zone && board.LacksZone(row)) continue;
    const Crowding crowding = board.CrowdingAt(index, row.kept, from);
    if ((best && crowding > std::get<0>(best_rank)) || row.On(index) != nullptr) continue;
    const std::tuple rank(crowding, urgent ? board.Busy(index) : !site.CanTakeNow(),
                          site.Level(row.size / 2));
    if (!best || rank < best_rank) {
      best = index;
      best_rank = rank;
    }
  }
  return best;
}

// Why a copy that is not kept has to go.
Reason WhyNotKept(const Site& site) {
  if (site.leaving) return Reason::kNodeLeaving;
  return site.gone ? Reason::kNodeGone : Reason::kSurplus;
}

// The copy that a new one stands in for. Those that earlier steps stand in for are passed over.
std::optional<SiteIndex> Replaced(const Board& board, const Row& row) {
  std::optional<SiteIndex> found;
  for (const Holder& holder : row.holders) {
    if (board.sites[holder.site].Keeps()) continue;
    if (!found || board.IdOf(*found) == row.shard->outgoing) found = holder.site;
  }
  return found;
}

// Whether any open zone has fewer of the row's copies than `site` has beside it.
bool HasEmptierZone(const Board& board, const Row& row, SiteIndex site, int beside) {
  return std::ranges::any_of(board.open_zones, [&](size_t zone) {
    return std::ranges::count_if(row.kept, [&](SiteIndex other) {
             return other != site && board.sites[other].zone == zone;
           }) < beside;
  });
}

// From where to where a copy should move so that fewer share a zone or a host.
std::optional<std::pair<SiteIndex, SiteIndex>> BestSpread(const Board& board, const Row& row) {
  std::vector<std::tuple<Crowding, int64_t, SiteIndex>> crowded;
  for (const SiteIndex site : row.kept) {
    const Crowding crowding = board.CrowdingAt(site, row.kept);
    if (crowding.zone == 0) continue;
    if (crowding.host > 0 || HasEmptierZone(board, row, site, crowding.zone))
      crowded.emplace_back(crowding, board.sites[site].Level(), site);
  }
  std::sort(crowded.rbegin(), crowded.rend());
  for (const auto& [crowding, level, from] : crowded) {
    const std::optional<SiteIndex> to = BestPlace(board, row, from, /*urgent=*/false);
    if (to && board.CrowdingAt(*to, row.kept, from) < crowding) return std::pair(from, *to);
  }
  return std::nullopt;
}

// The same for a copy whose disk is full.
std::optional<std::pair<SiteIndex, SiteIndex>> BestRelief(const Board& board, const Row& row) {
  if (row.shard->bytes == 0) return std::nullopt;  // Without a size it would seem to fit again.
  for (const SiteIndex from : row.kept) {
    if (board.sites[from].member->free_bytes > 0) continue;
    const std::optional<SiteIndex> to = BestPlace(board, row, from, /*urgent=*/false);
    if (to && board.CrowdingAt(*to, row.kept, from) <= board.CrowdingAt(from, row.kept))
      return std::pair(from, *to);
  }
  return std::nullopt;
}

}  // namespace

bool Repair(Board& board) {
  // The shards that are nearest to a loss come first.
  std::vector<std::tuple<size_t, size_t, RowIndex>> needy;
  bool done = true;
  for (RowIndex i = 0; i < board.rows.size(); ++i) {
    const Row& row = board.rows[i];
    if (HasStopgap(board, row)) done = false;
    const size_t responsive = Responsive(board, row);
    if (MayGrow(board, row) && (responsive < board.needed() || row.kept.size() < board.wanted()))
      needy.emplace_back(responsive, row.kept.size(), i);
  }
  std::ranges::sort(needy);

  int fruitless = 0;
  for (const auto& [responsive, kept, index] : needy) {
    if (!board.MayBeginMove() || fruitless == kMaxFruitlessSearches) return false;
    Row& row = board.rows[index];
    const bool urgent = responsive < board.needed();
    const std::optional<SiteIndex> to = BestPlace(board, row, std::nullopt, urgent);
    if (!to || !board.sites[*to].CanTakeNow()) continue;
    if (row.taken || !board.MayFill(row, *to)) {
      done = false;
      ++fruitless;
      continue;
    }
    const std::optional<SiteIndex> from = Replaced(board, row);
    const Reason usual = from ? WhyNotKept(board.sites[*from]) : Reason::kMissingCopy;
    board.BeginCopy(row, *to, from, urgent ? Reason::kBelowMinCopies : usual);
    if (urgent || row.kept.size() < board.wanted()) done = false;
  }
  return done;
}

void ClearAway(Board& board) {
  for (Row& row : board.rows) {
    if (row.taken || row.holders.size() == row.kept.size()) continue;
    const auto lives = [&](SiteIndex site) { return board.Lives(row, site); };
    if (!board.sites[row.primary].online || row.kept.size() < board.needed() ||
        !std::ranges::all_of(row.kept, lives)) {
      continue;
    }
    // Only a leave is worth a copy that nothing replaces. A node that is gone may yet return.
    const bool complete = row.kept.size() == board.wanted();
    if (!complete && board.PlacesFor(row, 1) > 0) continue;
    std::optional<SiteIndex> going;
    for (const Holder& holder : row.holders) {
      const Site& site = board.sites[holder.site];
      // A node that is briefly away keeps what it has, or it would have to be filled again.
      if (row.Keeps(holder.site) || (site.Stays() && !site.online)) continue;
      if (!complete && !site.leaving) continue;
      if (!going || going == row.primary) going = holder.site;
    }
    if (!going) continue;
    const Reason reason = WhyNotKept(board.sites[*going]);
    if (going != row.primary) {
      board.BeginRemoval(row, *going, reason);
    } else if (board.handovers < board.policy().max_handovers) {
      const SiteIndex successor = std::ranges::min(row.kept, {}, [&](SiteIndex index) {
        const Site& site = board.sites[index];
        return std::tuple(site.leaving, site.member->primaries, !site.settled, site.LeadLevel(+1));
      });
      if (board.sites[successor].member->primaries != Member::Primaries::kNone)
        board.BeginHandover(row, successor, reason);
    }
  }
}

bool SpreadCopies(Board& board) {
  int fruitless = 0;
  for (Row& row : board.rows) {
    if (!board.MayBeginMove() || fruitless == kMaxFruitlessSearches) return false;
    if (row.kept.size() != board.wanted() || !board.Healthy(row)) continue;
    const auto spread = BestSpread(board, row), move = spread ? spread : BestRelief(board, row);
    if (!move) continue;
    const auto [from, to] = *move;
    if (!board.sites[to].CanTakeNow()) continue;
    if (board.Idle(row) && board.MayFill(row, to)) {
      board.BeginCopy(row, to, from, spread ? Reason::kSpread : Reason::kBalance);
    } else {
      ++fruitless;
    }
  }
  return fruitless == 0;
}

}  // namespace clusterkit::placement
