// Your service in a campaign, as Server runs it: seeds, many shards, clients, placement, and the
// commands of clusterkit-ctl. docs/simulation.md shows how to run it.
//
//   int main(int argc, char** argv) {
//     clusterkit::sim::SimulatedService service;
//     service.machines = [] { return std::make_unique<clusterkit::InMemory<Counters>>(); };
//     service.request = [](clusterkit::Rng& rng) { ... };
//     return clusterkit::sim::CampaignMain(argc, argv, service);
//   }

#ifndef CLUSTERKIT_SIM_SERVERS_H_
#define CLUSTERKIT_SIM_SERVERS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/random.h"
#include "clusterkit/service/service.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/slot.h"

namespace clusterkit::sim {

struct ServiceUnderTest {
  struct Request {
    SlotId slot;
    bool write = true;
    std::string data;  // A record or a query.
  };
};

struct SimulatedService {
  // Returns state machines that have stored nothing. It is called for each copy of a shard, and
  // again after each restart: the simulated disk keeps the changes, and applies them anew. Null: a
  // state machine of registers, with its own requests.
  std::function<std::unique_ptr<StateMachines>()> machines = nullptr;
  // What a client asks next. A few slots are best, so that requests meet. The answers must follow
  // from the requests alone, and not from Change::time. Null: only the campaign's own counters are
  // called. Records and queries that begin with the byte 0x7f and "ballast" are those of the
  // counters.
  std::function<ServiceUnderTest::Request(Rng&)> request = nullptr;
  // Of these requests. Fast writes may be lost, and the campaign shows when.
  Safety safety = Safety::kSafe;
  // The first line of a script may override some of these. `on_notice` is not called.
  ServiceOptions options = {};
};

// The kinds from which DrawServerScript draws.
const std::vector<FaultKind>& ServerFaultKinds();

// A script whose first line begins with `servers`, for RunScript and Minimise. Only `kinds` and
// `length` of the options count. Even seeds have the default options of a Server.
FaultScript DrawServerScript(uint64_t seed, const DrawOptions& options = {});

// The same two for the members of a Group.
const std::vector<FaultKind>& GroupFaultKinds();
FaultScript DrawGroupScript(uint64_t seed, const DrawOptions& options = {});

// The main() of a program that runs seeds or replays a script against `service`, as
// `clusterkit-sim --servers` does; --help tells the arguments. It prints to the standard streams,
// and writes a shortened script and its trace for each failure. Returns 0, or 1 if a rule was
// broken, or 2 for a bad argument or script. With --jobs above 1 the functions of `service` are
// called on several threads.
int CampaignMain(int argc, char** argv, const SimulatedService& service);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_SERVERS_H_
