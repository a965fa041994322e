// Pods that keep state in memory, and send each other messages.

#ifndef CLUSTERKIT_SIM_PODS_STATE_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_STATE_CHECKER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "clusterkit/group_worker.h"
#include "sim/pods/owner_checker.h"

namespace clusterkit::sim {

// Makes the workers of PodSetup::state, and their requests. Checks `messages-count-once`,
// `state-is-current` and `state-is-kept`.
class StateChecker {
 public:
  // All arguments outlive this.
  StateChecker(PodWorld& world, int app, GroupChecker& groups, const OwnerChecker& owners)
      : world_(world), app_(app), groups_(groups), owners_(owners) {}

  std::unique_ptr<GroupWorker> MakeWorker(Pod& pod);
  void OnExit(const Pod& pod);
  void Probe();  // Call it every 100 ms.

 private:
  class Worker;
  // Each loss of a key's state begins a new lineage, whose writes are counted.
  struct Version {
    uint64_t lineage = 0, writes = 0;
    friend auto operator<=>(const Version&, const Version&) = default;
  };
  struct Acknowledged {
    Version version;
    const FoundedGroup* group = nullptr;
    bool orphaned = false;  // Its owner has stopped when no member was left to take it.
  };

  void Send(Pod& pod, absl::AnyInvocable<void()> then = nullptr);
  // The pod handles a message under a guard, and has this version. Returns the next one.
  Version Write(Pod& pod, SlotId slot, const std::string& message, Version version);
  void Acknowledge(Pod& pod, SlotId slot, Version version);
  bool undisturbed() const { return owners_.fault_at() == Instant::InfinitePast(); }

  PodWorld& world_;
  const int app_;
  GroupChecker& groups_;
  const OwnerChecker& owners_;
  Rng rng_{world_.setup().seed ^ 0x7374617465};
  std::map<SlotId, Acknowledged> acknowledged_;
  std::set<std::string> settled_;  // The messages that were handled, or reported as not handled.
  uint64_t messages_ = 0, lineages_ = 0;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_STATE_CHECKER_H_
