// The guards that the requests of one application's pods hold.

#ifndef CLUSTERKIT_SIM_PODS_GUARD_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_GUARD_CHECKER_H_

#include <map>
#include <string>
#include <vector>

#include "sim/pods/arbiter_row.h"
#include "sim/pods/owner_checker.h"

namespace clusterkit::sim {

// Checks `guards-are-awaited`, `guards-have-tokens` and `moves-go-on`. It takes no guards at a
// user's worker, whose own it could not see.
class GuardChecker {
 public:
  // So long after the end of the last fault, no member has a reason to lose slots.
  static constexpr absl::Duration kHealthyAfter = absl::Seconds(15);

  GuardChecker(PodWorld& world, int app, const OwnerChecker& owners, const ArbiterRow& row)
      : world_(world), app_(app), owners_(owners), row_(row) {}

  void OnStart(const Pod& pod) { open_[&pod] = {}; }
  // Takes guards at both ends of some runs of the pod's slots, where a planned move cuts first.
  // REQUIRES: the pod is awake.
  void HoldEnds(const Pod& pod, absl::Duration time);
  // Call it every 100 ms. It also ends guards, and takes those of PodSetup::guards.
  void Probe();
  void OnYield(const Pod& pod) { open_.at(&pod).yielded_at = world_.now(); }
  void OnRevoked(const Pod& pod, const Grant& grant);
  void OnLost(const Pod& pod, const Grant& grant);

  // The guards at these pods that are still true, and would outlast the run.
  int CountEndless(const std::vector<Pod*>& pods) const;
  void EndAll();

  // How long a move that goes on at this moment can have waited for guards.
  absl::Duration DrainedFor(const Pod& pod) const;
  // Empty: these running pods give a guard for each of their slots.
  std::string WhyRefused(const std::vector<Pod*>& pods) const;

 private:
  struct Request {
    SlotGuard guard;
    Instant began, ends;
  };
  struct Requests {
    std::vector<Request> all;
    Instant ended_at = Instant::InfinitePast(), ended_began;  // The oldest of the last that ended.
    Instant yielded_at = Instant::InfinitePast();
  };

  void Hold(const Pod& pod, SlotId slot, absl::Duration time);
  void CheckRefusal(const Pod& pod, SlotId slot);
  void EndDue(Requests& requests);
  const Request* Youngest(const Pod& pod, const Grant& grant) const;
  bool AreAllHealthy() const;

  PodWorld& world_;
  const int app_;
  const OwnerChecker& owners_;
  const ArbiterRow& row_;
  Rng rng_{world_.setup().seed ^ 0x6775617264};
  std::map<const Pod*, Requests> open_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_GUARD_CHECKER_H_
