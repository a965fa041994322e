// One simulated machine of a service: all that outlasts its processes, beside its state file.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_SITE_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_SITE_H_

#include <optional>
#include <set>
#include <string>

#include "clusterkit/persistent_state.h"
#include "clusterkit/server/server.h"
#include "sim/servers/volume.h"

namespace clusterkit::sim {

struct Site {
  Site(ServerOptions options, MakeMachines make, bool on_disk, uint64_t seed)
      : options(std::move(options)), volume(std::move(make), on_disk, faults, seed) {}

  // Of its next process, but for `node`, `zone` and the copies, which hold from the first start.
  // The host of a seed or founder is the name of a machine, or Deployment::kAll.
  ServerOptions options;
  bool has_room = true;  // False: the next process has a single StateMachine, and so one shard.
  bool listed = true;    // False: only this machine finds an address for its name.
  ServiceFaults faults;
  absl::Duration wall_error;
  Volume volume;
  std::optional<PersistentState> guest_state;
  decltype(Service::Ports::run_together) run_together;
  Service::CallWatch* calls = nullptr;

  std::set<NodeId> guests;  // All that have run here.
  std::string notices;      // One on each line, with the node's warnings.
  int asides = 0;           // Calls of Service::Ports::run_aside.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_SITE_H_
