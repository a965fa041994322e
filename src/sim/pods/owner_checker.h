// The handlers of the grants of one application's pods, and what they hold.

#ifndef CLUSTERKIT_SIM_PODS_OWNER_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_OWNER_CHECKER_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "clusterkit/group_handle.h"
#include "sim/pods/token_checker.h"

namespace clusterkit::sim {

// Checks `one-owner`, `groups-merge`, `grants-end-once` and `release-first`.
class OwnerChecker {
 public:
  // Two owners may last so long after each has the other in its name and within reach.
  static constexpr absl::Duration kMergeBound = absl::Seconds(6);

  // All arguments outlive this.
  OwnerChecker(PodWorld& world, int app, GroupChecker& groups)
      : world_(world), app_(app), groups_(groups) {}

  void OnStart(const Pod& pod) { holders_[&pod] = {}; }
  void OnGained(Pod& pod, const Grant& grant);
  void OnLost(const Pod& pod, const Grant& grant) { OnEnded(pod, grant, "loses"); }
  void OnRevoked(const Pod& pod, const Grant& grant);
  // Takes the pod's time for it. The move has waited for guards so long at most.
  void ReleaseLater(Pod& pod, const Grant& grant, absl::Duration drained,
                    absl::AnyInvocable<void() &&> release);
  void OnExit(const Pod& pod);
  // From now on a lease may end while its slots are being released.
  void OnFault() { fault_at_ = world_.now(); }
  Instant fault_at() const { return fault_at_; }  // InfinitePast: there was none.
  void OnRestore() { tokens_.OnRestore(); }
  // Call it every 100 ms. The functions below tell what it has found.
  void Probe();

  bool Owns(const Pod& pod) const;
  // These two need a pod that runs.
  const SlotSet& SlotsOf(const Pod& pod) const { return holders_.at(&pod).answering; }
  bool IsReleasing(const Pod& pod, SlotId slot) const;
  int unowned() const { return unowned_; }  // The slots for which no process answers.
  // Empty: the owners among these pods are of one group, with tokens above all that it inherited.
  std::string WhyUnsettled(const std::vector<Pod*>& pods) const;
  Instant last_call() const { return last_call_; }

 private:
  struct Held {
    Grant grant;
    SlotId first;  // The slots of a grant rest on one lease, so this one stands for all.
    const FoundedGroup* group = nullptr;
    bool releasing = false;
    bool untold = false;  // The token had ended at the last probe, and no handler was called.
  };
  // One process.
  struct Holder {
    std::vector<Held> held;
    SlotSet answering;                    // The slots for which TokenFor answered at the last look.
    const FoundedGroup* group = nullptr;  // Of those slots. Null: there are none.
    Instant busy_until;                   // The thread of its handlers.
    const FoundedGroup* gained_in = nullptr;  // The group of the last grant.
    Instant changed_group = Instant::InfinitePast();
  };

  void OnEnded(const Pod& pod, const Grant& grant, const char* how);
  void Refresh(const Pod& pod);
  void CheckTold(const Pod& pod);
  void JudgeOverlap(const Pod& one, const Pod& other);

  PodWorld& world_;
  const int app_;
  GroupChecker& groups_;
  TokenChecker tokens_{world_, groups_};
  std::map<const Pod*, Holder> holders_;
  int unowned_ = kSlotCount;
  Instant last_call_;
  Instant fault_at_ = Instant::InfinitePast();
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_OWNER_CHECKER_H_
