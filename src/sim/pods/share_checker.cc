#include "sim/pods/share_checker.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "slots/partitions.h"

namespace clusterkit::sim {

void ShareChecker::DrawLoads(int hot_slots) {
  loads_.clear();
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) loads_.push_back({{slot}, 1});
  // A worker that holds partitions reports their loads at the first slots.
  const uint64_t among = partitions_ > 0 && rng_.Chance(500) ? partitions_ : kSlotCount;
  const uint64_t most = rng_.Chance(500) ? 2000 : 20000;
  for (int i = 0; i < hot_slots; ++i) {
    SlotLoad& hot = loads_[rng_.Below(among)];
    hot.load += static_cast<double>(rng_.Below(most));
  }
}

// A partition has the slot of its number. So `one-owner` and `tokens-grow` hold for the numbers of
// partitions, too, whichever count each member goes by.
void ShareChecker::CheckWhole(const Pod& pod, const Grant& grant) {
  if (pod.partitions == 0) return;
  SlotSet numbers;
  for (const int number : pod.Member().PartitionsOf(grant))
    numbers.Add(SlotId{static_cast<uint16_t>(number)});
  const bool whole = Partitions(pod.partitions).SlotsOf(numbers) == grant.slots;
  numbers.Remove(grant.slots);
  if (whole && numbers.Empty()) return;
  world_.Break("partitions-are-whole",
               absl::StrCat("a handler of ", pod.name, " hears of a part of a partition"));
}

void ShareChecker::CheckKey(const Pod& pod) {
  const GroupHandle member = pod.Member();
  const std::string key = absl::StrCat(rng_.Next());
  const int number = member.PartitionOf(key);
  if (member.TokenFor(key) == member.TokenFor(SlotId{static_cast<uint16_t>(number)}) &&
      member.Hold(key).token() == member.HoldPartition(number).token())
    return;
  world_.Break("partitions-are-whole",
               absl::StrCat("at ", pod.name, " the key ", key,
                            " has another token than its partition ", number));
}

void ShareChecker::Probe() {
  const std::vector<Pod*>& pods = world_.Living(app_);
  const bool reports = has_loads() && world_.now() >= next_report_;
  if (reports) next_report_ = world_.now() + absl::Seconds(2);
  for (const Pod* pod : pods) {
    if (!pod->IsAwake()) continue;
    if (pod->partitions > 0) CheckKey(*pod);
    if (reports) pod->Member().ReportLoad(loads_).IgnoreError();  // It may have ended.
  }
  if (!pods.empty() && Takers(pods).empty()) calm_since_ = world_.now();
  // As at a SIGTERM, slots that are on their way to the member wait for the end of its guards.
  for (const Pod* pod : pods) {
    if (!pod->Member().yields()) {
      yielders_.erase(pod);
    } else if (yielders_.insert(pod).second) {
      calm_since_ = world_.now();
    }
  }
}

bool ShareChecker::IsReady(const Pod& pod) const {
  if (owners_.Owns(pod)) return true;
  const auto has_partitions = [](const Pod* one) { return one->partitions > 0; };
  if (!pod.Member().yields() && std::ranges::none_of(world_.Living(app_), has_partitions))
    return false;
  const std::shared_ptr<const metadata::Hosting> metadata = pod.Metadata();
  return metadata != nullptr && metadata->admitted &&
         pod.machine->clock().Now() < pod.machine->node()->view()->grant_lease()->until();
}

// Members that yield do not count. In a tie either number may have the slots.
std::vector<const Pod*> ShareChecker::Takers(const std::vector<Pod*>& pods) const {
  struct Camp {
    bool owns = false;
    std::vector<const Pod*> takers;
  };
  std::map<int, Camp> by_number;
  for (const Pod* pod : pods) {
    if (pod->Member().yields()) continue;
    Camp& camp = by_number[pod->partitions];
    camp.owns = camp.owns || owners_.Owns(*pod);
    camp.takers.push_back(pod);
  }
  const auto support = [](const auto& entry) {
    return std::tuple(entry.second.takers.size(), entry.second.owns);
  };
  if (by_number.empty()) return {};
  return std::ranges::max_element(by_number, {}, support)->second.takers;
}

std::string ShareChecker::WhyNotOwned(const std::vector<Pod*>& pods) const {
  const std::vector<const Pod*> takers = Takers(pods);
  SlotSet owned;
  for (const Pod* pod : pods) {
    owned.Add(owners_.SlotsOf(*pod));
    if (!owners_.Owns(*pod) || std::ranges::contains(takers, pod)) continue;
    return absl::StrCat(pod->name, " owns slots, although ",
                        pod->Member().yields() ? "it yields" : "most have other partitions");
  }
  if (takers.empty() || owned.Count() == kSlotCount) return "";
  return absl::StrCat(kSlotCount - owned.Count(), " slots have no owner");
}

std::string ShareChecker::WhyUneven(const std::vector<Pod*>& pods, int pinned) const {
  const std::vector<const Pod*> takers = Takers(pods);
  if (takers.empty()) return "";
  if (has_loads()) return pinned == 0 ? WhyLoadIsUneven(takers) : "";
  const Partitions partitions(takers.front()->partitions);
  const int members = static_cast<int>(takers.size());
  for (const Pod* pod : takers) {
    const int count = partitions.Within(owners_.SlotsOf(*pod)).Count();
    if (std::abs(count * members - partitions.count()) < members * (1 + pinned)) continue;
    return absl::StrCat(pod->name, " has ", count, pod->partitions > 0 ? " partitions" : " slots");
  }
  return "";
}

// A member may have a fifth more than its share, and a little for the controller's estimate. Beyond
// that, only its largest partition may be too much, since none can be cut.
std::string ShareChecker::WhyLoadIsUneven(const std::vector<const Pod*>& takers) const {
  const Partitions partitions(takers.front()->partitions);
  std::vector<double> by_partition(partitions.count());
  double total = 0;
  for (const auto& [slot, load] : loads_) {
    by_partition[partitions.Of(slot)] += load;
    total += load;
  }
  const double share = total / static_cast<double>(takers.size());
  for (const Pod* pod : takers) {
    double load = 0, largest = 0;
    partitions.Within(owners_.SlotsOf(*pod)).ForEach([&](SlotId number) {
      load += by_partition[number.value];
      largest = std::max(largest, by_partition[number.value]);
    });
    if (load - largest > 1.3 * share)
      return absl::StrCat(pod->name, " has ", load / share, " times its share of the load");
  }
  return "";
}

}  // namespace clusterkit::sim
