// Checks the times that the leaders of a run give to their records (`time-is-agreed`).

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_TIME_WATCH_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_TIME_WATCH_H_

#include <set>

#include "absl/time/time.h"
#include "sim/servers/faults.h"

namespace clusterkit::sim {

class TimeWatch {
 public:
  // All arguments outlive this.
  TimeWatch(const Deployment& all, const Faults& faults, Violations& violations)
      : all_(all), faults_(faults), violations_(violations) {}

  // A state machine at that machine applies a record with this time.
  void OnApply(const Name& name, absl::Time time);

 private:
  const Deployment& all_;
  const Faults& faults_;
  Violations& violations_;
  std::set<absl::Time> seen_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_TIME_WATCH_H_
