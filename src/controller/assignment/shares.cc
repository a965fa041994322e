#include "controller/assignment/shares.h"

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <queue>
#include <tuple>
#include <utility>
#include <vector>

namespace clusterkit::metadata {
namespace {

int LengthOf(const SlotRange& run) { return run.last.value - run.first.value + 1; }

uint64_t WeightOf(const std::vector<Share>& shares) {
  uint64_t sum = 0;
  for (const Share& share : shares) sum += share.weight;
  return sum;
}

// How many slots each member lacks, or has too many. The slots that do not divide go first to the
// members that have them already.
std::vector<double> CountsLacking(const std::vector<Share>& shares, uint64_t unowned) {
  const uint64_t weight = WeightOf(shares);
  uint64_t total = unowned;
  for (const Share& share : shares) total += static_cast<uint64_t>(share.slots.Count());
  std::vector<double> lacking;
  std::vector<std::tuple<bool, uint64_t, size_t>> claims;
  uint64_t rest = total;
  for (const Share& share : shares) {
    const uint64_t whole = total * share.weight / weight, part = total * share.weight % weight;
    rest -= whole;
    lacking.push_back(static_cast<double>(whole) - share.slots.Count());
    if (part > 0) claims.emplace_back(lacking.back() < 0, part, lacking.size() - 1);
  }
  std::ranges::sort(claims, std::greater());
  for (size_t i = 0; i < rest; ++i) ++lacking[std::get<2>(claims[i])];
  return lacking;
}

std::vector<double> LoadsLacking(const std::vector<Share>& shares, const SlotSet& unowned,
                                 const SlotLoads& loads) {
  double total = 0;
  unowned.ForEach([&](SlotId slot) { total += loads[slot.value]; });
  std::vector<double> lacking;
  for (const Share& share : shares) {
    double own = 0;
    for (const SlotRange& run : share.slots.Ranges())
      own = std::accumulate(&loads[run.first.value], &loads[run.last.value] + 1, own);
    total += own;
    lacking.push_back(-own);
  }
  const double each = total / static_cast<double>(WeightOf(shares));
  for (size_t i = 0; i < shares.size(); ++i)
    lacking[i] += each * static_cast<double>(shares[i].weight);
  return lacking;
}

}  // namespace

// Short runs go first, because their neighbours may absorb them.
std::vector<SlotRuns> Surplus(const std::vector<Share>& shares) {
  const std::vector<double> lacking = CountsLacking(shares, 0);
  std::vector<SlotRuns> surplus(shares.size());
  for (size_t i = 0; i < shares.size(); ++i) {
    int excess = -static_cast<int>(lacking[i]);
    if (excess <= 0) continue;
    std::vector<SlotRange> runs(shares[i].slots.Ranges().begin(), shares[i].slots.Ranges().end());
    std::ranges::stable_sort(runs, {}, LengthOf);
    SlotSet given;
    for (auto run = runs.begin(); excess > 0; ++run) {
      const int length = std::min(excess, LengthOf(*run));
      given.Add({SlotId{static_cast<uint16_t>(run->last.value - length + 1)}, run->last});
      excess -= length;
    }
    surplus[i] = given;
  }
  return surplus;
}

std::vector<SlotRuns> AssignFreeSlots(const std::vector<Share>& shares, const SlotSet& free,
                                      const SlotSet& coming, const SlotLoads& loads) {
  SlotSet unowned = free;
  unowned.Add(coming);
  std::vector<double> lacking = loads.empty()
                                    ? CountsLacking(shares, static_cast<uint64_t>(unowned.Count()))
                                    : LoadsLacking(shares, unowned, loads);
  constexpr size_t kNobody = SIZE_MAX;
  std::vector<size_t> owners(kSlotCount + 2, kNobody);  // By the slot's number plus one.
  for (size_t i = 0; i < shares.size(); ++i) {
    for (const SlotRange& run : shares[i].slots.Ranges())
      std::fill_n(&owners[run.first.value + 1], LengthOf(run), i);
  }
  const auto load_at = [&](size_t at) { return loads.empty() ? 1 : loads[at - 1]; };
  const auto wants = [&](size_t member, size_t at) {
    return member != kNobody && lacking[member] >= load_at(at) / 2;
  };
  const auto give = [&](size_t member, size_t at) {
    owners[at] = member;
    lacking[member] -= load_at(at);
  };
  // Neighbours come first, so that runs grow together.
  const std::vector<SlotRange> runs = free.Ranges();
  for (const SlotRange& run : runs) {
    size_t first = run.first.value + 1, last = run.last.value + 1;
    for (; first <= last && wants(owners[first - 1], first); ++first)
      give(owners[first - 1], first);
    for (; first <= last && wants(owners[last + 1], last); --last) give(owners[last + 1], last);
  }
  std::priority_queue<std::pair<double, size_t>> neediest;
  for (size_t i = 0; i < shares.size(); ++i) neediest.emplace(lacking[i], i);
  std::vector<SlotRuns> assigned(shares.size());
  size_t taker = kNobody;
  free.ForEach([&](SlotId slot) {
    const size_t at = slot.value + 1;
    if (owners[at] == kNobody && !wants(taker, at)) {
      if (taker != kNobody) neediest.emplace(lacking[taker], taker);
      taker = neediest.top().second;
      neediest.pop();
    }
    if (owners[at] == kNobody) give(taker, at);
    assigned[owners[at]].Append({slot, slot});
  });
  return assigned;
}

}  // namespace clusterkit::metadata
