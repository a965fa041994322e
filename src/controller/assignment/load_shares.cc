// Plans the moves that even out the load of a group: first of large slots, then of runs of others.

#include <algorithm>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "controller/assignment/shares.h"

namespace clusterkit::metadata {
namespace {

// All as parts of a member's share of the load.
constexpr double kTooFull = 1.2, kTooEmpty = 0.5;  // From here on a plan is made.
constexpr double kLargeSlot = 0.1;
constexpr double kNegligible = 0.02;

class LoadPlanner {
 public:
  LoadPlanner(const std::vector<Share>& shares, const SlotLoads& loads) : loads_(loads) {
    for (const Share& share : shares) {
      Holder& holder =
          holders_.emplace_back(Holder{static_cast<double>(share.weight), share.slots});
      runs_ += share.slots.Ranges().size();
      SlotSet(share.slots).ForEach([&](SlotId slot) {
        holder.load += loads[slot.value];
        if (!holder.hottest || loads[slot.value] > Hottest(holder)) holder.hottest = slot;
      });
      total_ += holder.load;
      weight_ += holder.weight;
    }
    FindLevel();
  }

  LoadPlan Plan() && {
    double worst = kTooFull;
    bool uneven = false;
    for (const Holder& holder : holders_) {
      uneven = uneven || holder.load > kTooFull * Limit(holder) ||
               holder.load < kTooEmpty * level_ * holder.weight;
      if (const double part = Hottest(holder) / (total_ * holder.weight / weight_); part > worst) {
        worst = part;
        plan_.too_hot = holder.hottest;
      }
    }
    if (uneven) {
      PartLargeSlots();
      MoveRuns();
    }
    return std::move(plan_);
  }

 private:
  struct Holder {
    double weight;
    SlotRuns slots;  // That it has had from the start, and keeps so far.
    double load = 0;
    std::optional<SlotId> hottest = {};
  };

  double Hottest(const Holder& holder) const {
    return holder.hottest ? loads_[holder.hottest->value] : 0;
  }
  double Limit(const Holder& holder) const {
    return std::max(level_ * holder.weight, Hottest(holder));
  }

  // A slot that exceeds a share has a member to itself, and the other members share the rest.
  void FindLevel() {
    level_ = total_ / weight_;
    for (int round = 0; round < 16; ++round) {
      double load = total_, weight = weight_;
      for (const Holder& holder : holders_) {
        if (Hottest(holder) <= level_ * holder.weight) continue;
        load -= Hottest(holder);
        weight -= holder.weight;
      }
      if (weight > 0) level_ = load / weight;
    }
  }

  void Move(size_t from, size_t to, SlotRange slots, double load) {
    plan_.moves.push_back({from, to, slots});
    runs_ += 2;
    holders_[from].slots.Remove(SlotSet::Of(slots));
    holders_[from].load -= load;
    holders_[to].load += load;
  }

  template <typename Fill>
  size_t Emptiest(Fill fill) const {
    size_t best = 0;
    for (size_t i = 1; i < holders_.size(); ++i) best = fill(i) < fill(best) ? i : best;
    return best;
  }

  // Small slots can make room for a large one, so only the large ones count here.
  void PartLargeSlots() {
    std::vector<double> large(holders_.size());
    std::vector<std::pair<SlotId, size_t>> movable;
    for (size_t i = 0; i < holders_.size(); ++i) {
      SlotSet(holders_[i].slots).ForEach([&](SlotId slot) {
        if (loads_[slot.value] < kLargeSlot * level_ * holders_[i].weight) return;
        large[i] += loads_[slot.value];
        if (slot != holders_[i].hottest) movable.emplace_back(slot, i);
      });
    }
    std::ranges::stable_sort(movable, std::greater(),
                             [this](const auto& one) { return loads_[one.first.value]; });
    for (const auto& [slot, from] : movable) {
      if (large[from] <= (1 + kLargeSlot) * Limit(holders_[from]) || !MayCut()) continue;
      const double load = loads_[slot.value];
      const auto fill = [&](size_t i) { return (large[i] + load) / holders_[i].weight; };
      const size_t to = Emptiest(fill);
      if (fill(to) > (1 - kLargeSlot) * large[from] / holders_[from].weight) continue;
      large[from] -= load;
      large[to] += load;
      if (load > Hottest(holders_[to])) holders_[to].hottest = slot;
      Move(from, to, {slot, slot}, load);
    }
  }

  bool MayCut() const { return runs_ < LoadPlan::kMostRuns; }

  // The adjacent slots of the holder that have the most load, up to `most`.
  std::pair<SlotRange, double> BestRun(const Holder& holder, double most) const {
    std::pair<SlotRange, double> best;
    for (const SlotRange& run : holder.slots.Ranges()) {
      double sum = 0;
      for (SlotId first = run.first, last = first; last <= run.last; ++last.value) {
        sum += loads_[last.value];
        for (; sum > most && first <= last; ++first.value) sum -= loads_[first.value];
        const bool allowed =
            first <= last && (MayCut() || (first == run.first && last == run.last));
        if (allowed && sum > best.second) best = {{first, last}, sum};
      }
    }
    return best;
  }

  void MoveRuns() {
    const auto fill = [this](size_t i) { return holders_[i].load / Limit(holders_[i]); };
    std::vector<size_t> fullest(holders_.size());
    std::iota(fullest.begin(), fullest.end(), 0);
    std::ranges::stable_sort(fullest, std::greater(), fill);
    for (const size_t from : fullest) {
      const Holder& donor = holders_[from];
      for (size_t to = Emptiest(fill);
           fill(from) > 1 + kLargeSlot / 2 || fill(to) < 1 - 2 * kLargeSlot; to = Emptiest(fill)) {
        // A member may give more than its excess to one that stays emptier all the same.
        const double excess = donor.load - Limit(donor);
        const double room = Limit(holders_[to]) - holders_[to].load;
        if (excess <= 0) break;
        const double least = kNegligible * level_ * std::min(donor.weight, holders_[to].weight);
        auto run = BestRun(donor, std::min(excess, room));
        if (run.second < least) run = BestRun(donor, (excess + room) / 2);
        if (run.second < least) break;
        Move(from, to, run.first, run.second);
      }
    }
  }

  const SlotLoads& loads_;
  std::vector<Holder> holders_;
  double total_ = 0, weight_ = 0;
  double level_ = 0;  // The share of the load for each unit of weight.
  size_t runs_ = 0;
  LoadPlan plan_;
};

}  // namespace

LoadPlan EvenOut(const std::vector<Share>& shares, const SlotLoads& loads) {
  return LoadPlanner(shares, loads).Plan();
}

}  // namespace clusterkit::metadata
