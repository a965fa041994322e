// The passes that share out bytes and primaries by weight.

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "controller/placement/draft_layout.h"

namespace clusterkit::placement {
namespace {

// A copy moves only from a node that is fuller than the other by this much.
constexpr int64_t kTolerancePercent = 15;

// A move lowers the sum of squares if the giver is still the fuller one when half of the copy has
// moved. Asking for five eighths leaves a margin, so a small change of bytes does not call it back.
int64_t Margin(const DraftShard& shard) { return shard.size * 5 / 8; }

bool IsLastResort(const Site& site) {
  return site.member->primaries == Member::Primaries::kLastResort;
}

// Moves copies from the fullest node to the emptiest that can take one. When a limit holds that
// move back it stops, because a lesser move in its place would often have to be undone.
class CopyBalancer {
 public:
  explicit CopyBalancer(DraftLayout& draft) : draft_(draft), shards_on_(draft.sites.size()) {
    for (ShardIndex i = 0; i < draft.shards.size(); ++i) {
      const DraftShard& shard = draft.shards[i];
      if (shard.kept.size() != draft.wanted() || !draft.Healthy(shard)) continue;
      for (const SiteIndex site : shard.kept) shards_on_[site].push_back(i);
    }
    for (SiteIndex site = 0; site < draft.sites.size(); ++site) {
      greatest_weight_ = std::max(greatest_weight_, draft.sites[site].member->weight);
      Enter(site);
    }
  }

  void Run() {
    while (!givers_.empty() && draft_.MayBeginMove()) {
      const SiteIndex from = givers_.begin()->second;
      const std::optional<Move> move = BestFrom(from);
      if (!move) {
        givers_.erase(givers_.begin());
        continue;
      }
      if (move->held_back) return;
      Withdraw(from);
      Withdraw(move->to);
      draft_.BeginCopy(draft_.shards[move->shard], move->to, from, Reason::kBalance);
      std::erase(shards_on_[from], move->shard);
      shards_on_[move->to].push_back(move->shard);
      Enter(from);
      Enter(move->to);
    }
  }

 private:
  using Ranking = absl::btree_set<std::pair<int64_t, SiteIndex>>;

  // The least is the best.
  struct Move {
    int64_t taker_level;
    bool held_back;
    int64_t gap_left;
    bool needs_handover;
    ShardIndex shard;
    SiteIndex to;
    auto operator<=>(const Move&) const = default;
  };

  void Enter(SiteIndex index) {
    const Site& site = draft_.sites[index];
    if (!shards_on_[index].empty()) givers_.emplace(-site.Level(), index);
    if (!site.settled || !site.CanTakeNow()) return;
    takers_.emplace(site.Level(), index);
    takers_in_zone_[site.zone].emplace(site.Level(), index);
  }

  void Withdraw(SiteIndex index) {
    const Site& site = draft_.sites[index];
    givers_.erase({-site.Level(), index});
    if (takers_.erase({site.Level(), index}) > 0)
      takers_in_zone_[site.zone].erase({site.Level(), index});
  }

  // The takers worth a look. With a copy in every zone, only those of the giver's own zone are.
  const Ranking* TakersFor(const DraftShard& shard, SiteIndex from, int beside) const {
    const size_t own = draft_.sites[from].zone;
    for (const auto& entry : takers_in_zone_) {
      const auto there = [&](SiteIndex site) { return draft_.sites[site].zone == entry.first; };
      if (entry.first != own && std::ranges::count_if(shard.kept, there) <= beside) return &takers_;
    }
    const auto found = takers_in_zone_.find(own);
    return found == takers_in_zone_.end() ? nullptr : &found->second;
  }

  bool IsOnlyLeader(const DraftShard& shard, SiteIndex leader) const {
    return std::ranges::all_of(shard.kept, [&](SiteIndex site) {
      return IsLastResort(draft_.sites[site]) == (site != leader);
    });
  }

  std::optional<Move> BestFrom(SiteIndex from) const {
    const Site& giver = draft_.sites[from];
    const int64_t tolerated = giver.Level() / (100 + kTolerancePercent) * 100;
    std::optional<Move> best;
    if (takers_.empty() || takers_.begin()->first >= tolerated) return best;
    for (const ShardIndex index : shards_on_[from]) {
      const DraftShard& shard = draft_.shards[index];
      const Crowding crowding = draft_.CrowdingAt(from, shard.kept);
      const Ranking* takers = TakersFor(shard, from, crowding.zone);
      if (takers == nullptr) continue;
      const int64_t halfway = giver.Level(-Margin(shard));
      const int64_t too_full =
          std::min(tolerated, halfway - Margin(shard) * kLevelScale / greatest_weight_);
      for (const auto& [level, to] : *takers) {
        if (level >= too_full || (best && level > best->taker_level)) break;
        const Site& taker = draft_.sites[to];
        if (shard.On(to) != nullptr || draft_.CrowdingAt(to, shard.kept, from) > crowding ||
            taker.Level(Margin(shard)) >= halfway || !taker.Fits(shard.input->bytes)) {
          continue;
        }
        if (IsLastResort(taker) && IsOnlyLeader(shard, from)) continue;
        const Move move{.taker_level = level,
                        .held_back = !draft_.Idle(shard) || !draft_.MayFill(shard, to),
                        .gap_left = std::abs(giver.Level(-shard.size) - taker.Level(shard.size)),
                        .needs_handover = from == shard.primary,
                        .shard = index,
                        .to = to};
        if (!best || move < *best) best = move;
        break;
      }
    }
    return best;
  }

  DraftLayout& draft_;
  std::vector<std::vector<ShardIndex>> shards_on_;  // Those that may move.
  Ranking givers_;                                  // The fullest first.
  Ranking takers_;                                  // The emptiest first.
  absl::btree_map<size_t, Ranking> takers_in_zone_;
  int greatest_weight_ = 1;
};

// Hands primaries from nodes with many to nodes with few. Two such nodes need not share a shard, so
// it looks for a chain of handovers in which each node between them gives one and takes one.
// Busy shards count, and stay where BalanceRequests() has put them.
class PrimaryBalancer {
 public:
  explicit PrimaryBalancer(DraftLayout& draft)
      : draft_(draft), led_by_(draft.sites.size()), reached_(draft.sites.size()) {
    for (ShardIndex i = 0; i < draft.shards.size(); ++i) {
      const DraftShard& shard = draft.shards[i];
      if (draft.MayHandOver(shard) && !shard.busy()) led_by_[shard.primary].push_back(i);
    }
  }

  void Run() {
    absl::btree_set<std::pair<int64_t, SiteIndex>> givers;
    int64_t lowest = std::numeric_limits<int64_t>::max();
    for (SiteIndex index = 0; index < draft_.sites.size(); ++index) {
      const Site& site = draft_.sites[index];
      if (!led_by_[index].empty()) givers.emplace(-site.LeadLevel(-1), index);
      if (site.may_lead && site.kept > site.leads) lowest = std::min(lowest, site.LeadLevel(+1));
    }
    while (!givers.empty() && draft_.handovers < draft_.policy().max_handovers) {
      const SiteIndex from = givers.begin()->second;
      givers.erase(givers.begin());
      if (draft_.sites[from].LeadLevel(-1) <= lowest) return;
      const std::vector<SiteIndex> found = Search(from, lowest);
      const SiteIndex to = std::ranges::min(
          found, {}, [&](SiteIndex site) { return draft_.sites[site].LeadLevel(+1); });
      // The marks of a failed search stay: what it has seen is of no use to a lesser giver either.
      if (draft_.sites[to].LeadLevel(+1) >= draft_.sites[from].LeadLevel(-1)) continue;
      // Half of a chain would be no better than none, and might be handed back.
      if (reached_[to].length > draft_.policy().max_handovers - draft_.handovers) return;
      for (SiteIndex site = to; site != from;) {
        DraftShard& shard = draft_.shards[reached_[site].shard];
        draft_.BeginHandover(shard, site, Reason::kBalance);
        site = shard.primary;
      }
      for (const SiteIndex site : found) reached_[site] = Hop();
      givers.emplace(-draft_.sites[from].LeadLevel(-1), from);
    }
  }

 private:
  struct Hop {
    ShardIndex shard = 0;                          // By whose handover the site is reached.
    int length = std::numeric_limits<int>::max();  // Of the shortest chain up to here.
  };

  // The sites that chains from `from` reach, the nearest first, up to one at the `lowest` level.
  std::vector<SiteIndex> Search(SiteIndex from, int64_t lowest) {
    std::vector<SiteIndex> found = {from};
    reached_[from].length = 0;
    for (size_t next = 0; next < found.size(); ++next) {
      const int length = reached_[found[next]].length;
      if (length == draft_.policy().max_handovers) break;
      for (const ShardIndex index : led_by_[found[next]]) {
        const DraftShard& shard = draft_.shards[index];
        if (shard.taken) continue;
        for (const SiteIndex site : shard.kept) {
          if (reached_[site].length <= length + 1) continue;
          if (!draft_.sites[site].may_lead || !draft_.Lives(shard, site)) continue;
          reached_[site] = Hop{index, length + 1};
          found.push_back(site);
          if (draft_.sites[site].LeadLevel(+1) <= lowest) return found;
        }
      }
    }
    return found;
  }

  DraftLayout& draft_;
  std::vector<std::vector<ShardIndex>> led_by_;  // Those that may be handed over.
  std::vector<Hop> reached_;
};

}  // namespace

void BalanceCopies(DraftLayout& draft) {
  if (draft.MayBeginMove()) CopyBalancer(draft).Run();
}

void RelieveLastResorts(DraftLayout& draft) {
  for (DraftShard& shard : draft.shards) {
    if (draft.handovers >= draft.policy().max_handovers) return;
    if (!IsLastResort(draft.sites[shard.primary]) || !draft.MayHandOver(shard)) continue;
    std::optional<SiteIndex> best;
    for (const SiteIndex index : shard.kept) {
      const Site& site = draft.sites[index];
      if (!site.may_lead || IsLastResort(site) || !draft.Lives(shard, index)) continue;
      if (!best || site.LeadLevel(+1) < draft.sites[*best].LeadLevel(+1)) best = index;
    }
    if (best) draft.BeginHandover(shard, *best, Reason::kBalance);
  }
}

void BalancePrimaries(DraftLayout& draft) { PrimaryBalancer(draft).Run(); }

}  // namespace clusterkit::placement
