// The pass that shares out the primaries of busy shards by their load.

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <tuple>
#include <vector>

#include "engine/placement/board.h"

namespace clusterkit::placement {
namespace {

// A primary moves only from a node that is busier than the other by this much.
constexpr int64_t kLoadTolerancePercent = 20;

class RequestBalancer {
 public:
  explicit RequestBalancer(Board& board) : board_(board), requests_(board.sites.size()) {
    for (RowIndex i = 0; i < board.rows.size(); ++i) {
      const Row& row = board.rows[i];
      if (!row.busy()) continue;
      requests_[row.leader] += LoadOf(row);
      busy_.push_back(i);
    }
  }

  void Run() {
    while (board_.handovers < board_.policy().max_handovers) {
      const std::optional<Move> move = Best();
      if (!move) return;
      Row& row = board_.rows[move->row];
      requests_[row.leader] -= LoadOf(row);
      requests_[move->to] += LoadOf(row);
      board_.BeginHandover(row, move->to, Reason::kLoad);
    }
  }

 private:
  // The least is the best: from the busiest node to the idlest, which leaves the smallest gap.
  struct Move {
    int64_t giver_level_negated, taker_level, gap_left;
    RowIndex row;
    SiteIndex to;
    auto operator<=>(const Move&) const = default;
  };

  static int64_t LoadOf(const Row& row) { return static_cast<int64_t>(row.shard->load); }
  int64_t Level(SiteIndex site, int64_t extra = 0) const {
    return (requests_[site] + extra) * kLevelScale / board_.sites[site].member->weight;
  }

  std::optional<Move> Best() const {
    std::optional<Move> best;
    for (const RowIndex index : busy_) {
      const Row& row = board_.rows[index];
      if (!board_.MayHandOver(row)) continue;
      const SiteIndex from = row.primary;
      // Half of the load would do to lower the sum of squares. The rest allows for its noise.
      const int64_t load = LoadOf(row), margin = load * 3 / 4;
      for (const SiteIndex to : row.kept) {
        const Site& taker = board_.sites[to];
        if (!taker.may_lead || taker.leaving || !board_.Lives(row, to) ||
            Level(to) >= Level(from) / (100 + kLoadTolerancePercent) * 100 ||
            Level(to, margin) >= Level(from, -margin))
          continue;
        const Move move{-Level(from), Level(to), std::abs(Level(from, -load) - Level(to, load)),
                        index, to};
        if (!best || move < *best) best = move;
      }
    }
    return best;
  }

  Board& board_;
  std::vector<int64_t> requests_;  // Of the busy shards that each site leads.
  std::vector<RowIndex> busy_;
};

}  // namespace

void BalanceRequests(Board& board) { RequestBalancer(board).Run(); }

}  // namespace clusterkit::placement
