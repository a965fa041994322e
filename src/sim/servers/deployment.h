// Simulated machines that run servers: a ProcessCore each, on the ports of a Cluster.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_DEPLOYMENT_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_DEPLOYMENT_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "clusterkit/server/server.h"
#include "clusterkit/sim/cluster.h"
#include "process/core/process_job.h"
#include "sim/servers/volume.h"

namespace clusterkit::sim {

// One simulated machine of a service: all that outlasts its processes, beside its state file.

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

class SimulatedServer;

// A process ends by itself when a Server's would, and only Cluster::Restart starts another.
class Deployment {
 public:
  static constexpr char kAll[] = "all";          // A name with the addresses of all machines.
  static constexpr char kOutside[] = "clients";  // The machine of clients and operators.

  // `trace` hears what happens, and may be null.
  Deployment(uint64_t seed, MakeMachines make, bool on_disk,
             std::function<void(const std::string& line)> trace = nullptr);

  // Adds a machine and starts its process. `prepare` may be null, and comes before the start. The
  // addresses in `options` are ignored, and so are the ports of seeds.
  absl::Status Add(const Name& name, const ServerOptions& options,
                   const std::function<void(Site&)>& prepare = nullptr);
  // Ends the process, if one runs, and empties the disks.
  void Wipe(const Name& name);
  // SIGTERM. REQUIRES: a process runs, and is not paused.
  void Terminate(const Name& name);

  // Holds the loop of the process as a slow call does, until it is resumed or ends.
  void Hold(const Name& name);

  bool Has(const Name& name) const { return sites_.contains(name); }
  Site& site(const Name& name) { return sites_.at(name); }
  // Whether a process runs there and has started its service. It may be paused.
  bool Serves(const Name& name) const;
  std::vector<Name> Running() const;          // The machines of which that holds.
  DataService* data(const Name& name) const;  // REQUIRES: Serves(name).
  Service& service(const Name& name) const;   // REQUIRES: Serves(name).
  std::optional<uint64_t> TokenFor(const Name& name, SlotId slot) const;  // Likewise.
  // The machine on which this node has run, or an empty name.
  Name MachineOf(const NodeId& id) const;
  absl::Time WallClock() const;  // Without the error of a machine.
  const MakeMachines& make() const { return make_; }
  bool on_disk() const { return on_disk_; }

  // Runs a function later, whatever happens to the nodes.
  void After(absl::Duration delay, std::function<void()> then) {
    cluster.After(kOutside, delay, std::move(then));
  }
  bool tracing() const { return trace_ != nullptr; }
  void Trace(const Name& name, const std::string& text) const;
  void LeaveOut(const std::string& step, const char* why) {
    left_out.push_back(step + ": " + why);
    Trace("", "# left out: " + left_out.back());
  }

  std::vector<std::string> left_out;
  // Gives each process its handlers, before it starts. May be null.
  std::function<Ownership(const Name&)> make_handlers;
  std::function<void(const Name&, const Committed&)> on_committed;  // Likewise.

  Rng rng;

 private:
  void ReportBusy(const Name& name, const SimulatedServer* server, absl::Duration held);

  const MakeMachines make_;
  const bool on_disk_;
  const std::function<void(const std::string&)> trace_;
  std::map<Name, Site> sites_;
  std::map<Name, SimulatedServer*> servers_;  // The last process of each machine.

 public:
  Cluster cluster;  // Last, because its processes use the rest.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_DEPLOYMENT_H_
