// A host's own service on the simulated nodes of a run.
//
// The constructor of a workload attaches it: it sets the cluster's host factory, so that each
// start of a node gets an Observer of the service's, which may talk over Cluster::NewTransport
// and wait with Cluster::After. Faults of the host reach it through the functions below, and at
// the end it says which of its own promises were broken.

#ifndef CLUSTERKIT_SIM_WORKLOAD_H_
#define CLUSTERKIT_SIM_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/sim/checker.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/command.h"
#include "clusterkit/types.h"

namespace clusterkit::sim {

class Workload {
 public:
  virtual ~Workload() = default;

  // --- Faults ---------------------------------------------------------------------------------
  // The data thread of a node hangs until it is told to go on, or its process ends. The node itself
  // runs.
  virtual void SetHostAlive(const Name& name, bool alive);
  virtual bool HostAlive(const Name& name) const;
  // The data of a node is gone, or complete again (as if restored). Also while it does not run.
  virtual void SetDataPresent(const Name& name, bool present);
  // Keeps a copy of the data as it is now; and goes back to it, while the node does not run. False:
  // there is none, or the service takes no snapshots, and nothing happened.
  virtual void TakeSnapshot(const Name& name);
  virtual bool RollBack(const Name& name);

  // True: the cluster has to heal by itself, and the campaign plays no operator that repairs it.
  virtual bool Unattended() const { return false; }

  // An old state file of the node came back. As a voter the node has forgotten what it promised
  // since.
  virtual void OnStateRestored(const Name& name);
  // An operator had the node serve what it has, although data is missing there, or perhaps is.
  virtual void OnOverruled(const Name& name);

  // --- Questions ------------------------------------------------------------------------------
  // What a node's data really is; empty if the service does not replicate.
  virtual std::optional<Progress> ProgressOf(const Name& name) const;
  // How long ago, by its clock, a replica last heard of the primary that it follows. Infinite: not
  // since it follows it, or since its process began. Empty if the service does not tell.
  virtual std::optional<absl::Duration> AgeOf(const Name& name) const;
  // The number of a node's copy (see CopyId); empty if the service does not tell.
  virtual std::optional<uint64_t> CopyOf(const Name& /*name*/) const { return std::nullopt; }
  // Whether the host keeps its own record of who serves a slot that moves. A view may then show a
  // slot that the host has given away, and `one-server` is not checked for slots that have moved.
  virtual bool GuardsMovingSlots() const { return false; }
  // The faults are over and the nodes agree: what does not hold now never will. Asked once, and
  // may advance the cluster.
  virtual void AtRest();
  // Own promises broken so far.
  virtual Violations violations() const;
  // Counted, but not promised by asynchronous replication. Complete after AtRest.
  struct Writes {
    uint64_t acknowledged = 0, lost = 0;
  };
  virtual Writes CountWrites() const;

  // --- Excuses --------------------------------------------------------------------------------
  // These slots may get an owner that lacks their data, and the run accepts that. `excuse` is the
  // name for excuses().
  virtual void OnSlotsReassigned(const SlotSet& slots, const std::string& excuse);
  // The excuses without which violations() would hold more.
  virtual Excuses excuses() const;
};

using WorkloadFactory = std::function<std::unique_ptr<Workload>(Cluster&)>;

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_WORKLOAD_H_
