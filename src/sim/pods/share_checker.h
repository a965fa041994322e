// What the pods of one application ask for, in partitions, yields and loads, and what they get.

#ifndef CLUSTERKIT_SIM_PODS_SHARE_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_SHARE_CHECKER_H_

#include <set>
#include <string>
#include <vector>

#include "sim/pods/owner_checker.h"

namespace clusterkit::sim {

// Checks `partitions-are-whole`, and the shares for `comes-to-rest`.
class ShareChecker {
 public:
  ShareChecker(PodWorld& world, int app, const OwnerChecker& owners)
      : world_(world), app_(app), owners_(owners) {}

  // The Ownership::partitions of the processes that start from now on.
  int partitions() const { return partitions_; }
  void SetPartitions(int partitions) { partitions_ = partitions; }
  // From now on each process reports the same loads, in which so many slots are hot.
  void DrawLoads(int hot_slots);
  bool has_loads() const { return !loads_.empty(); }

  // Call it for each call of a handler.
  void CheckWhole(const Pod& pod, const Grant& grant);
  // Call it every 100 ms, after that of the owners.
  void Probe();

  // It owns slots. Where it may rightly have none, a member's lease is enough.
  bool IsReady(const Pod& pod) const;
  // From this time on no pod has begun to yield, and some pod has been there to take the slots.
  Instant calm_since() const { return calm_since_; }
  // Empty: the right ones among these running pods own all slots, and the others own none.
  std::string WhyNotOwned(const std::vector<Pod*>& pods) const;
  // `pinned`: so many partitions may be unable to move.
  std::string WhyUneven(const std::vector<Pod*>& pods, int pinned = 0) const;

 private:
  // The pods that have the most common number of partitions, and do not yield.
  std::vector<const Pod*> Takers(const std::vector<Pod*>& pods) const;
  std::string WhyLoadIsUneven(const std::vector<const Pod*>& takers) const;
  void CheckKey(const Pod& pod);

  PodWorld& world_;
  const int app_;
  const OwnerChecker& owners_;
  Rng rng_{world_.setup().seed ^ 0x7368617265};
  int partitions_ = world_.setup().partitions;
  std::vector<SlotLoad> loads_;  // By slot.
  Instant next_report_;
  std::set<const Pod*> yielders_;  // At the last probe.
  Instant calm_since_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_SHARE_CHECKER_H_
