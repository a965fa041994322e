// The passes that decide what a shard survives: its number of copies, and their zones and hosts.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "controller/placement/draft_layout.h"

namespace clusterkit::placement {
namespace {

// A search looks at every node, so a pass gives up when so many have ended at a busy one.
constexpr int kMaxFruitlessSearches = 64;

// The copies that are, or soon will be, good for a safe write.
size_t Responsive(const DraftLayout& draft, const DraftShard& shard) {
  if (draft.LacksZone(shard)) return 0;
  return static_cast<size_t>(std::ranges::count_if(
      shard.holders, [&](const Holder& holder) { return !draft.sites[holder.site].silent; }));
}

// Whether the shard has an extra copy for the time of an absence. Loads are misleading until then.
bool HasStopgap(const DraftLayout& draft, const DraftShard& shard) {
  size_t staying = 0;
  bool absent = false;
  for (const Holder& holder : shard.holders) {
    const Site& site = draft.sites[holder.site];
    if (!site.Keeps()) continue;
    ++staying;
    absent = absent || site.silent;
  }
  return absent && staying > draft.wanted();
}

bool MayGrow(const DraftLayout& draft, const DraftShard& shard) {
  return draft.sites[shard.primary].online && shard.holders.size() < kMaxListedCopies;
}

// The best site for a copy, in the place of `from` if that is given. Unless the copy is urgent,
// this may be a site that is away or still full: waiting is better than sharing a zone.
std::optional<SiteIndex> BestPlace(const DraftLayout& draft, const DraftShard& shard,
                                   std::optional<SiteIndex> from, bool urgent) {
  std::optional<SiteIndex> best;
  std::tuple<Crowding, bool, int64_t> best_rank;
  for (const SiteIndex index : draft.open) {
    const Site& site = draft.sites[index];
    if ((urgent ? !site.CanTakeNow() : !site.Open()) || !site.Fits(shard.input->bytes)) continue;
    if (site.zone == draft.sites[shard.primary].zone && draft.LacksZone(shard)) continue;
    const Crowding crowding = draft.CrowdingAt(index, shard.kept, from);
    if ((best && crowding > std::get<0>(best_rank)) || shard.On(index) != nullptr) continue;
    const std::tuple rank(crowding, urgent ? draft.Busy(index) : !site.CanTakeNow(),
                          site.Level(shard.size / 2));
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
std::optional<SiteIndex> Replaced(const DraftLayout& draft, const DraftShard& shard) {
  std::optional<SiteIndex> found;
  for (const Holder& holder : shard.holders) {
    if (draft.sites[holder.site].Keeps()) continue;
    if (!found || draft.IdOf(*found) == shard.input->outgoing) found = holder.site;
  }
  return found;
}

// Whether any open zone has fewer of the shard's copies than `site` has beside it.
bool HasEmptierZone(const DraftLayout& draft, const DraftShard& shard, SiteIndex site, int beside) {
  return std::ranges::any_of(draft.open_zones, [&](size_t zone) {
    return std::ranges::count_if(shard.kept, [&](SiteIndex other) {
             return other != site && draft.sites[other].zone == zone;
           }) < beside;
  });
}

// From where to where a copy should move so that fewer share a zone or a host.
std::optional<std::pair<SiteIndex, SiteIndex>> BestSpread(const DraftLayout& draft,
                                                          const DraftShard& shard) {
  std::vector<std::tuple<Crowding, int64_t, SiteIndex>> crowded;
  for (const SiteIndex site : shard.kept) {
    const Crowding crowding = draft.CrowdingAt(site, shard.kept);
    if (crowding.zone == 0) continue;
    if (crowding.host > 0 || HasEmptierZone(draft, shard, site, crowding.zone))
      crowded.emplace_back(crowding, draft.sites[site].Level(), site);
  }
  std::sort(crowded.rbegin(), crowded.rend());
  for (const auto& [crowding, level, from] : crowded) {
    const std::optional<SiteIndex> to = BestPlace(draft, shard, from, /*urgent=*/false);
    if (to && draft.CrowdingAt(*to, shard.kept, from) < crowding) return std::pair(from, *to);
  }
  return std::nullopt;
}

// The same for a copy whose disk is full.
std::optional<std::pair<SiteIndex, SiteIndex>> BestRelief(const DraftLayout& draft,
                                                          const DraftShard& shard) {
  if (shard.input->bytes == 0) return std::nullopt;  // Without a size it would seem to fit again.
  for (const SiteIndex from : shard.kept) {
    if (draft.sites[from].member->free_bytes > 0) continue;
    const std::optional<SiteIndex> to = BestPlace(draft, shard, from, /*urgent=*/false);
    if (to && draft.CrowdingAt(*to, shard.kept, from) <= draft.CrowdingAt(from, shard.kept))
      return std::pair(from, *to);
  }
  return std::nullopt;
}

}  // namespace

bool Repair(DraftLayout& draft) {
  // The shards that are nearest to a loss come first.
  std::vector<std::tuple<size_t, size_t, ShardIndex>> needy;
  bool done = true;
  for (ShardIndex i = 0; i < draft.shards.size(); ++i) {
    const DraftShard& shard = draft.shards[i];
    if (HasStopgap(draft, shard)) done = false;
    const size_t responsive = Responsive(draft, shard);
    if (MayGrow(draft, shard) &&
        (responsive < draft.needed() || shard.kept.size() < draft.wanted()))
      needy.emplace_back(responsive, shard.kept.size(), i);
  }
  std::ranges::sort(needy);

  int fruitless = 0;
  for (const auto& [responsive, kept, index] : needy) {
    if (!draft.MayBeginMove() || fruitless == kMaxFruitlessSearches) return false;
    DraftShard& shard = draft.shards[index];
    const bool urgent = responsive < draft.needed();
    const std::optional<SiteIndex> to = BestPlace(draft, shard, std::nullopt, urgent);
    if (!to || !draft.sites[*to].CanTakeNow()) continue;
    if (shard.taken || !draft.MayFill(shard, *to)) {
      done = false;
      ++fruitless;
      continue;
    }
    const std::optional<SiteIndex> from = Replaced(draft, shard);
    const Reason usual = from ? WhyNotKept(draft.sites[*from]) : Reason::kMissingCopy;
    draft.BeginCopy(shard, *to, from, urgent ? Reason::kBelowMinCopies : usual);
    if (urgent || shard.kept.size() < draft.wanted()) done = false;
  }
  return done;
}

void ClearAway(DraftLayout& draft) {
  for (DraftShard& shard : draft.shards) {
    if (shard.taken || shard.holders.size() == shard.kept.size()) continue;
    const auto lives = [&](SiteIndex site) { return draft.Lives(shard, site); };
    if (!draft.sites[shard.primary].online || shard.kept.size() < draft.needed() ||
        !std::ranges::all_of(shard.kept, lives)) {
      continue;
    }
    // Only a leave is worth a copy that nothing replaces. A node that is gone may yet return.
    const bool complete = shard.kept.size() == draft.wanted();
    if (!complete && draft.PlacesFor(shard, 1) > 0) continue;
    std::optional<SiteIndex> going;
    for (const Holder& holder : shard.holders) {
      const Site& site = draft.sites[holder.site];
      // A node that is briefly away keeps what it has, or it would have to be filled again.
      if (shard.Keeps(holder.site) || (site.Stays() && !site.online)) continue;
      if (!complete && !site.leaving) continue;
      if (!going || going == shard.primary) going = holder.site;
    }
    if (!going) continue;
    const Reason reason = WhyNotKept(draft.sites[*going]);
    if (going != shard.primary) {
      draft.BeginRemoval(shard, *going, reason);
    } else if (draft.handovers < draft.policy().max_handovers) {
      const SiteIndex successor = std::ranges::min(shard.kept, {}, [&](SiteIndex index) {
        const Site& site = draft.sites[index];
        return std::tuple(site.leaving, site.member->primaries, !site.settled, site.LeadLevel(+1));
      });
      if (draft.sites[successor].member->primaries != Member::Primaries::kNone)
        draft.BeginHandover(shard, successor, reason);
    }
  }
}

bool SpreadCopies(DraftLayout& draft) {
  int fruitless = 0;
  for (DraftShard& shard : draft.shards) {
    if (!draft.MayBeginMove() || fruitless == kMaxFruitlessSearches) return false;
    if (shard.kept.size() != draft.wanted() || !draft.Healthy(shard)) continue;
    const auto spread = BestSpread(draft, shard), move = spread ? spread : BestRelief(draft, shard);
    if (!move) continue;
    const auto [from, to] = *move;
    if (!draft.sites[to].CanTakeNow()) continue;
    if (draft.Idle(shard) && draft.MayFill(shard, to)) {
      draft.BeginCopy(shard, to, from, spread ? Reason::kSpread : Reason::kBalance);
    } else {
      ++fruitless;
    }
  }
  return fruitless == 0;
}

}  // namespace clusterkit::placement
