// A replicated service on simulated nodes: give it your state machine, and a campaign of random
// faults looks for what your clients must never see.
//
//   linearizable        Reads and writes of each slot could have come from a single machine.
//                       What that machine does your own state machine tells.
//   history-checked     Few enough requests were open at a time, so that this could be decided.
//   serves-again        When the faults are over, every slot that was asked for answers.
//   moves-end           Every move of slots comes to its end.
//   copies-agree        All copies of a shard have the same data.
//   serves-by-itself    Every slot answers soon after a fault at a minority, with no operator.
//   turns-are-short     No process holds its loop for more than 20 ms, if calls have costs.
//
// The clients are those of client_core.h, and repeat their writes through failovers and moves. The
// wall clocks of the machines differ, and jump.
//
// Scripts for such a run have these lines beside those of actions.h:
//
//   service hang-sync p1      the syncs of its data do not end; fail-sync: they end with an error
//   service cut-port p1       nothing passes on the links that others dial to its port for copies
//   service mend p1           ends these three
//   service wipe p1           its next process finds no data; only while it does not run
//   service fill all-slots    ballast is written beside your data; large-slot: 4 MiB into slot 0
//   service load              ballast is written all the time
//   service costs call=20us   each call to a state machine takes so long
//   service expect            every slot has to answer between this line and `service check`
//   service unattended        no operator repairs; restarted nodes know the addresses of all others

#ifndef CLUSTERKIT_SIM_SERVICE_WORKLOAD_H_
#define CLUSTERKIT_SIM_SERVICE_WORKLOAD_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/service/service.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/fault_script.h"
#include "clusterkit/sim/workload.h"
#include "clusterkit/slot.h"

namespace clusterkit::sim {

struct ServiceUnderTest {
  // A new one, without data.
  std::function<std::unique_ptr<StateMachine>()> machine;
  // A simulated disk keeps the data from process to process. Changes after the last completed sync
  // may be lost. False: a process that restarts has nothing, and a shard whose copies have all
  // ended is lost.
  bool on_disk = true;

  struct Request {
    SlotId slot;
    bool write = true;
    std::string data;  // A record or a query.
  };
  // What a client asks next. A few slots are best: then requests meet.
  std::function<Request(Rng&)> request;
  // Now and then a slot that is asked for moves to another shard. Some moves are called off.
  bool moves = true;
  // How clients read and write. Fast writes may be lost, and this shows when.
  Safety safety = Safety::kSafe;
  ServiceOptions options = {};
};

// For RunOptions::workload. Scripts need "safe-writes=on" in their first line.
WorkloadFactory RunService(ServiceUnderTest service);

// A script for such a run: a cluster, and the faults under which a service keeps its promises
// without an operator. See DrawScript. If the data is not on disk each shard has three copies, and
// one process dies: a second one could take the last copy that may be elected.
// With data on disk each odd seed is a series of bad days instead, for shards of three copies:
// data-goes-back, node-goes-back, hung-sync, failed-sync, data-port-cut, all-restart and all-move.
// `options.kinds` chooses among these, or else among those of FaultKinds().
FaultScript DrawServiceScript(uint64_t seed, bool on_disk = true,
                              DrawOptions options = {.large = false});

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_SERVICE_WORKLOAD_H_
