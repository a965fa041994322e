// Whether the slots of one application get owners when its faults are over.

#ifndef CLUSTERKIT_SIM_PODS_LIVENESS_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_LIVENESS_CHECKER_H_

#include <set>
#include <vector>

#include "sim/pods/share_checker.h"

namespace clusterkit::sim {

// Checks `slots-are-owned`. Without an arbiter it excuses one kind of stop: a majority of the
// voters has died while other members live on, and more pods have died than a group of their number
// has to survive.
class LivenessChecker {
 public:
  // A group that has had only ready pods and no change for so long has all its voters.
  static constexpr absl::Duration kSteady = absl::Seconds(8);
  static constexpr absl::Duration kBound = absl::Seconds(30);

  LivenessChecker(PodWorld& world, int app, const OwnerChecker& owners, const ShareChecker& shares)
      : world_(world), app_(app), owners_(owners), shares_(shares) {}

  void OnDeath(const Pod& pod);
  // Call it every 100 ms. The slots must have owners kBound after `calm_since`.
  void Probe(Instant calm_since);
  bool stopped() const { return stopped_; }  // With an excuse.
  // Notes that the group has stopped, if it has that excuse. Returns whether it has.
  bool ExcuseStop();
  // The next stop has no excuse, nor has the present one if it lasts.
  void ExcuseNoMore();

 private:
  int DeathsToSurvive() const;
  // There are members, and none of them knows a list of voters of which a majority lives.
  bool AreAllStranded() const;

  PodWorld& world_;
  const int app_;
  const OwnerChecker& owners_;
  const ShareChecker& shares_;
  Instant unsteady_at_, owned_at_;
  absl::Duration waited_;        // For owners, at the last probe.
  std::set<const Pod*> steady_;  // The pods when the group was steady last.
  std::set<const Pod*> dead_;    // Since then.
  std::vector<Pod*> counted_;    // The pods when that was last asked.
  // The voters were lost by deaths that the group had to survive, so no later death excuses it.
  bool too_frail_ = false;
  bool stopped_ = false, excuses_ = !world_.setup().arbiter;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_LIVENESS_CHECKER_H_
