// The pass that shares out the primaries of busy shards by their load.

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <tuple>
#include <vector>

#include "controller/placement/draft_layout.h"

namespace clusterkit::placement {
namespace {

// A primary moves only from a node that is busier than the other by this much.
constexpr int64_t kLoadTolerancePercent = 20;

class RequestBalancer {
 public:
  explicit RequestBalancer(DraftLayout& draft) : draft_(draft), requests_(draft.sites.size()) {
    for (ShardIndex i = 0; i < draft.shards.size(); ++i) {
      const DraftShard& shard = draft.shards[i];
      if (!shard.busy()) continue;
      requests_[shard.leader] += LoadOf(shard);
      busy_.push_back(i);
    }
  }

  void Run() {
    while (draft_.handovers < draft_.policy().max_handovers) {
      const std::optional<Move> move = Best();
      if (!move) return;
      DraftShard& shard = draft_.shards[move->shard];
      requests_[shard.leader] -= LoadOf(shard);
      requests_[move->to] += LoadOf(shard);
      draft_.BeginHandover(shard, move->to, Reason::kLoad);
    }
  }

 private:
  // The least is the best: from the busiest node to the idlest, which leaves the smallest gap.
  struct Move {
    int64_t giver_level_negated, taker_level, gap_left;
    ShardIndex shard;
    SiteIndex to;
    auto operator<=>(const Move&) const = default;
  };

  static int64_t LoadOf(const DraftShard& shard) { return static_cast<int64_t>(shard.input->load); }
  int64_t Level(SiteIndex site, int64_t extra = 0) const {
    return (requests_[site] + extra) * kLevelScale / draft_.sites[site].member->weight;
  }

  std::optional<Move> Best() const {
    std::optional<Move> best;
    for (const ShardIndex index : busy_) {
      const DraftShard& shard = draft_.shards[index];
      if (!draft_.MayHandOver(shard)) continue;
      const SiteIndex from = shard.primary;
      // Half of the load would do to lower the sum of squares. The rest allows for its noise.
      const int64_t load = LoadOf(shard), margin = load * 3 / 4;
      for (const SiteIndex to : shard.kept) {
        const Site& taker = draft_.sites[to];
        if (!taker.may_lead || taker.leaving || !draft_.Lives(shard, to) ||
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

  DraftLayout& draft_;
  std::vector<int64_t> requests_;  // Of the busy shards that each site leads.
  std::vector<ShardIndex> busy_;
};

}  // namespace

void BalanceRequests(DraftLayout& draft) { RequestBalancer(draft).Run(); }

}  // namespace clusterkit::placement
