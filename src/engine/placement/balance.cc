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
#include "engine/placement/board.h"

namespace clusterkit::placement {
namespace {

// A copy moves only from a node that is fuller than the other by this much.
constexpr int64_t kTolerancePercent = 15;

// A move lowers the sum of squares if the giver is still the fuller one when half of the copy has
// moved. Asking for five eighths leaves a margin, so a small change of bytes does not call it back.
int64_t Margin(const Row& row) { return row.size * 5 / 8; }

bool IsLastResort(const Site& site) {
  return site.member->primaries == Member::Primaries::kLastResort;
}

// Moves copies from the fullest node to the emptiest that can take one. When a limit holds that
// move back it stops, because a lesser move in its place would often have to be undone.
class CopyBalancer {
 public:
  explicit CopyBalancer(Board& board) : board_(board), rows_on_(board.sites.size()) {
    for (RowIndex i = 0; i < board.rows.size(); ++i) {
      const Row& row = board.rows[i];
      if (row.kept.size() != board.wanted() || !board.Healthy(row)) continue;
      for (const SiteIndex site : row.kept) rows_on_[site].push_back(i);
    }
    for (SiteIndex site = 0; site < board.sites.size(); ++site) {
      greatest_weight_ = std::max(greatest_weight_, board.sites[site].member->weight);
      Enter(site);
    }
  }

  void Run() {
    while (!givers_.empty() && board_.MayBeginMove()) {
      const SiteIndex from = givers_.begin()->second;
      const std::optional<Move> move = BestFrom(from);
      if (!move) {
        givers_.erase(givers_.begin());
        continue;
      }
      if (move->held_back) return;
      Withdraw(from);
      Withdraw(move->to);
      board_.BeginCopy(board_.rows[move->row], move->to, from, Reason::kBalance);
      std::erase(rows_on_[from], move->row);
      rows_on_[move->to].push_back(move->row);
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
    RowIndex row;
    SiteIndex to;
    auto operator<=>(const Move&) const = default;
  };

  void Enter(SiteIndex index) {
    const Site& site = board_.sites[index];
    if (!rows_on_[index].empty()) givers_.emplace(-site.Level(), index);
    if (!site.settled || !site.CanTakeNow()) return;
    takers_.emplace(site.Level(), index);
    takers_in_zone_[site.zone].emplace(site.Level(), index);
  }

  void Withdraw(SiteIndex index) {
    const Site& site = board_.sites[index];
    givers_.erase({-site.Level(), index});
    if (takers_.erase({site.Level(), index}) > 0)
      takers_in_zone_[site.zone].erase({site.Level(), index});
  }

  // The takers worth a look. With a copy in every zone, only those of the giver's own zone are.
  const Ranking* TakersFor(const Row& row, SiteIndex from, int beside) const {
    const size_t own = board_.sites[from].zone;
    for (const auto& entry : takers_in_zone_) {
      const auto there = [&](SiteIndex site) { return board_.sites[site].zone == entry.first; };
      if (entry.first != own && std::ranges::count_if(row.kept, there) <= beside) return &takers_;
    }
    const auto found = takers_in_zone_.find(own);
    return found == takers_in_zone_.end() ? nullptr : &found->second;
  }

  bool IsOnlyLeader(const Row& row, SiteIndex leader) const {
    return std::ranges::all_of(row.kept, [&](SiteIndex site) {
      return IsLastResort(board_.sites[site]) == (site != leader);
    });
  }

  std::optional<Move> BestFrom(SiteIndex from) const {
    const Site& giver = board_.sites[from];
    const int64_t tolerated = giver.Level() / (100 + kTolerancePercent) * 100;
    std::optional<Move> best;
    if (takers_.empty() || takers_.begin()->first >= tolerated) return best;
    for (const RowIndex index : rows_on_[from]) {
      const Row& row = board_.rows[index];
      const Crowding crowding = board_.CrowdingAt(from, row.kept);
      const Ranking* takers = TakersFor(row, from, crowding.zone);
      if (takers == nullptr) continue;
      const int64_t halfway = giver.Level(-Margin(row));
      const int64_t too_full =
          std::min(tolerated, halfway - Margin(row) * kLevelScale / greatest_weight_);
      for (const auto& [level, to] : *takers) {
        if (level >= too_full || (best && level > best->taker_level)) break;
        const Site& taker = board_.sites[to];
        if (row.On(to) != nullptr || board_.CrowdingAt(to, row.kept, from) > crowding ||
            taker.Level(Margin(row)) >= halfway || !taker.Fits(row.shard->bytes)) {
          continue;
        }
        if (IsLastResort(taker) && IsOnlyLeader(row, from)) continue;
        const Move move{.taker_level = level,
                        .held_back = !board_.Idle(row) || !board_.MayFill(row, to),
                        .gap_left = std::abs(giver.Level(-row.size) - taker.Level(row.size)),
                        .needs_handover = from == row.primary,
                        .row = index,
                        .to = to};
        if (!best || move < *best) best = move;
        break;
      }
    }
    return best;
  }

  Board& board_;
  std::vector<std::vector<RowIndex>> rows_on_;  // Those that may move.
  Ranking givers_;                              // The fullest first.
  Ranking takers_;                              // The emptiest first.
  absl::btree_map<size_t, Ranking> takers_in_zone_;
  int greatest_weight_ = 1;
};

// Hands primaries from nodes with many to nodes with few. Two such nodes need not share a shard, so
// it looks for a chain of handovers in which each node between them gives one and takes one.
// Busy shards count, and stay where BalanceRequests() has put them.
class PrimaryBalancer {
 public:
  explicit PrimaryBalancer(Board& board)
      : board_(board), led_by_(board.sites.size()), reached_(board.sites.size()) {
    for (RowIndex i = 0; i < board.rows.size(); ++i) {
      const Row& row = board.rows[i];
      if (board.MayHandOver(row) && !row.busy()) led_by_[row.primary].push_back(i);
    }
  }

  void Run() {
    absl::btree_set<std::pair<int64_t, SiteIndex>> givers;
    int64_t lowest = std::numeric_limits<int64_t>::max();
    for (SiteIndex index = 0; index < board_.sites.size(); ++index) {
      const Site& site = board_.sites[index];
      if (!led_by_[index].empty()) givers.emplace(-site.LeadLevel(-1), index);
      if (site.may_lead && site.kept > site.leads) lowest = std::min(lowest, site.LeadLevel(+1));
    }
    while (!givers.empty() && board_.handovers < board_.policy().max_handovers) {
      const SiteIndex from = givers.begin()->second;
      givers.erase(givers.begin());
      if (board_.sites[from].LeadLevel(-1) <= lowest) return;
      const std::vector<SiteIndex> found = Search(from, lowest);
      const SiteIndex to = std::ranges::min(
          found, {}, [&](SiteIndex site) { return board_.sites[site].LeadLevel(+1); });
      // The marks of a failed search stay: what it has seen is of no use to a lesser giver either.
      if (board_.sites[to].LeadLevel(+1) >= board_.sites[from].LeadLevel(-1)) continue;
      // Half of a chain would be no better than none, and might be handed back.
      if (reached_[to].length > board_.policy().max_handovers - board_.handovers) return;
      for (SiteIndex site = to; site != from;) {
        Row& row = board_.rows[reached_[site].row];
        board_.BeginHandover(row, site, Reason::kBalance);
        site = row.primary;
      }
      for (const SiteIndex site : found) reached_[site] = Hop();
      givers.emplace(-board_.sites[from].LeadLevel(-1), from);
    }
  }

 private:
  struct Hop {
    RowIndex row = 0;                              // By whose handover the site is reached.
    int length = std::numeric_limits<int>::max();  // Of the shortest chain up to here.
  };

  // The sites that chains from `from` reach, the nearest first, up to one at the `lowest` level.
  std::vector<SiteIndex> Search(SiteIndex from, int64_t lowest) {
    std::vector<SiteIndex> found = {from};
    reached_[from].length = 0;
    for (size_t next = 0; next < found.size(); ++next) {
      const int length = reached_[found[next]].length;
      if (length == board_.policy().max_handovers) break;
      for (const RowIndex index : led_by_[found[next]]) {
        const Row& row = board_.rows[index];
        if (row.taken) continue;
        for (const SiteIndex site : row.kept) {
          if (reached_[site].length <= length + 1) continue;
          if (!board_.sites[site].may_lead || !board_.Lives(row, site)) continue;
          reached_[site] = Hop{index, length + 1};
          found.push_back(site);
          if (board_.sites[site].LeadLevel(+1) <= lowest) return found;
        }
      }
    }
    return found;
  }

  Board& board_;
  std::vector<std::vector<RowIndex>> led_by_;  // Those that may be handed over.
  std::vector<Hop> reached_;
};

}  // namespace

void BalanceCopies(Board& board) {
  if (board.MayBeginMove()) CopyBalancer(board).Run();
}

void RelieveLastResorts(Board& board) {
  for (Row& row : board.rows) {
    if (board.handovers >= board.policy().max_handovers) return;
    if (!IsLastResort(board.sites[row.primary]) || !board.MayHandOver(row)) continue;
    std::optional<SiteIndex> best;
    for (const SiteIndex index : row.kept) {
      const Site& site = board.sites[index];
      if (!site.may_lead || IsLastResort(site) || !board.Lives(row, index)) continue;
      if (!best || site.LeadLevel(+1) < board.sites[*best].LeadLevel(+1)) best = index;
    }
    if (best) board.BeginHandover(row, *best, Reason::kBalance);
  }
}

void BalancePrimaries(Board& board) { PrimaryBalancer(board).Run(); }

}  // namespace clusterkit::placement
