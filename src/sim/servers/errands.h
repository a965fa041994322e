// What the operator does in a run of servers, and the checks of what the commands promise.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_ERRANDS_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_ERRANDS_H_

#include <set>
#include <string>
#include <vector>

#include "clusterkit/sim/workload.h"
#include "sim/servers/faults.h"
#include "sim/servers/load.h"
#include "sim/servers/operator.h"
#include "sim/servers/setup.h"

namespace clusterkit::sim {

// The calls advance the cluster: see Operator.
class Errands {
 public:
  // All arguments outlive this.
  Errands(Deployment& all, const ServerSetup& setup, Allowance& allowance, Faults& faults,
          Load& load, Violations& violations)
      : all_(all),
        setup_(setup),
        allowance_(allowance),
        faults_(faults),
        load_(load),
        violations_(violations) {}

  // A step `ctl`. A command may fail, and a backup that does not must restore (`backup-restores`).
  void RunCommand(const Command& step);
  // In a cluster that is whole, each command that has failed amid the faults must succeed within
  // `limit` (`commands-work`). Only `remove` is not tried again.
  void RepeatFailedCommands(absl::Duration limit);
  // A step `disaster` in a cluster that is whole: the machines are lost, and `recover` must give up
  // no more than it has said (`recovers`).
  void Disaster(const Command& step);

 private:
  absl::Status Run(const std::vector<std::string>& words, absl::Duration timeout);
  absl::Status Remove(ctl::Session& session, const Name& name);
  absl::Status BackUp(const ctl::Session& session);
  void CheckRestore(const Operator::Backup& backup, const Load::Counts& before);

  Deployment& all_;
  const ServerSetup& setup_;
  Allowance& allowance_;
  Faults& faults_;
  Load& load_;
  Violations& violations_;
  Operator operator_{all_};
  std::set<std::string> failed_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_ERRANDS_H_
