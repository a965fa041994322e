// One simulated machine of a service: all that outlasts its processes, beside its state file.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_SITE_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_SITE_H_

#include <string>

#include "clusterkit/server/server.h"
#include "sim/servers/volume.h"

namespace clusterkit::sim {

struct Site {
  Site(ServerOptions options, MakeMachines make, bool on_disk, uint64_t seed)
      : options(std::move(options)), volume(std::move(make), on_disk, faults, seed) {}

  // Of its next process, but for `node`, `zone` and the copies, which hold from the first start.
  // The host of a seed is the name of a machine, or Deployment::kAll.
  ServerOptions options;
  bool listed = true;  // False: only this machine finds an address for its name.
  ServiceFaults faults;
  absl::Duration wall_error;
  Volume volume;
  decltype(Service::Ports::run_together) run_together;
  Service::CallWatch* calls = nullptr;

  std::string notices;  // One on each line, with the node's warnings.
  int asides = 0;       // Calls of Service::Ports::run_aside.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_SITE_H_
