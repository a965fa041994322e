// A group as its planner sees it, for tests and for bench/ownership.

#ifndef CLUSTERKIT_TESTS_CONTROLLER_TEST_SHARES_H_
#define CLUSTERKIT_TESTS_CONTROLLER_TEST_SHARES_H_

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "controller/assignment/load_estimate.h"
#include "controller/assignment/shares.h"

namespace clusterkit::metadata::test {

// Each change returns the number of slots that it has moved.
struct Sharing {
  explicit Sharing(size_t members) : shares(members) {
    GiveOut(SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}}));
  }

  int GiveOut(const SlotSet& free) {
    const std::vector<SlotRuns> assigned = AssignFreeSlots(shares, free, {}, estimate.loads());
    for (size_t i = 0; i < assigned.size(); ++i) shares[i].slots.Add(assigned[i]);
    return free.Count();
  }
  int Balance() {
    SlotSet free;
    const std::vector<SlotRuns> surplus = Surplus(shares);
    for (size_t i = 0; i < surplus.size(); ++i) {
      surplus[i].AddTo(free);
      shares[i].slots.Remove(surplus[i]);
    }
    return GiveOut(free);
  }
  int Join(uint64_t weight = 1) {
    shares.push_back({weight});
    return Balance();
  }
  int Lose(size_t member) {
    const SlotSet free = shares[member].slots;
    shares.erase(shares.begin() + static_cast<ptrdiff_t>(member));
    const int moved = GiveOut(free);
    return moved + Balance();
  }
  // The members report `loads`, and the controller makes one plan.
  int EvenLoad(const std::vector<float>& loads) {
    for (const Share& share : shares)
      estimate.Add(share.slots, {1}, {{1}, Condense(share.slots, loads)});
    plan = EvenOut(shares, estimate.loads());
    int moved = 0;
    for (const LoadPlan::Move& move : plan.moves) {
      shares[move.from].slots.Remove(SlotSet::Of(move.slots));
      shares[move.to].slots.Add(SlotSet::Of(move.slots));
      moved += SlotSet::Of(move.slots).Count();
    }
    return moved;
  }

  // The greatest distance of a member from its share, in slots.
  double Unevenness() const {
    double weight = 0, worst = 0;
    for (const Share& share : shares) weight += static_cast<double>(share.weight);
    for (const Share& share : shares)
      worst = std::max(worst, std::abs(share.slots.Count() -
                                       kSlotCount * static_cast<double>(share.weight) / weight));
    return worst;
  }
  // As a multiple of the mean, if `loads` add up to one.
  double Fullest(const std::vector<float>& loads) const {
    double most = 0;
    for (const Share& share : shares) {
      double load = 0;
      SlotSet(share.slots).ForEach([&](SlotId slot) { load += loads[slot.value]; });
      most = std::max(most, load);
    }
    return most * static_cast<double>(shares.size());
  }
  size_t Runs() const {
    size_t runs = 0;
    for (const Share& share : shares) runs += share.slots.Ranges().size();
    return runs;
  }

  std::vector<Share> shares;
  LoadEstimate estimate;
  LoadPlan plan;
};

// By slot, of 100,000 keys. They add up to one.
inline std::vector<float> ZipfLoads(double exponent, int salt = 0) {
  std::vector<float> loads(kSlotCount);
  double total = 0;
  for (int rank = 1; rank <= 100000; ++rank) {
    const double load = std::pow(rank, -exponent);
    loads[SlotForKey(absl::StrCat(salt, "key", rank)).value] += static_cast<float>(load);
    total += load;
  }
  for (float& load : loads) load /= static_cast<float>(total);
  return loads;
}

}  // namespace clusterkit::metadata::test

#endif  // CLUSTERKIT_TESTS_CONTROLLER_TEST_SHARES_H_
