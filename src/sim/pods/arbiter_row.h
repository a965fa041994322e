// The row of a database that serves one application as its arbiter, and the faults on the way to
// it.

#ifndef CLUSTERKIT_SRC_SIM_PODS_ARBITER_ROW_H_
#define CLUSTERKIT_SRC_SIM_PODS_ARBITER_ROW_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/group_worker.h"
#include "sim/pods/world.h"

namespace clusterkit::sim {

// Checks `foreign-value-stays` and `arbiter-is-used-well`.
class ArbiterRow {
 public:
  explicit ArbiterRow(PodWorld& world) : world_(world) {}

  // Sets `arbiter` and `run_aside` for the next process of this pod.
  void Connect(Pod& pod, Ownership& ownership);
  // `fault` is a word of the step `arbiter`. Empty `pods`: all pods, future ones too.
  void Strike(const std::string& fault, const std::vector<Pod*>& pods, absl::Duration time);
  // For that time the row holds a value that is not the group's, and then its former value again.
  void HoldForeignValue(absl::Duration time);
  // From this time on each call is answered at once, and no earlier call has an effect.
  Instant well_since() const { return well_since_; }

 private:
  class Connection;
  struct Fault {
    std::string kind;
    std::vector<Pod*> pods;
    Instant until;
  };

  const Fault* FaultAt(const Pod& pod) const;
  void IllFor(absl::Duration time);
  bool Swap(const Pod& pod, std::string_view expected, std::string_view desired);

  PodWorld& world_;
  std::string value_;
  std::optional<std::string> displaced_;  // By a foreign value.
  std::vector<Fault> faults_;
  Instant well_since_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_PODS_ARBITER_ROW_H_
