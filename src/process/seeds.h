// The seeds of a Server: checks them, and looks their names up.

#ifndef CLUSTERKIT_PROCESS_SEEDS_H_
#define CLUSTERKIT_PROCESS_SEEDS_H_

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/server/options.h"
#include "clusterkit/service/service.h"
#include "clusterkit/uv/uv.h"

namespace clusterkit {

// InvalidArgument: a node with this port for clients can have no bus.
absl::Status CheckPort(uint16_t port);

// InvalidArgument: seeds, expect, zone or cluster_name are out of range, or contradict others.
absl::Status CheckSeedOptions(const ServerOptions& options);

// For Service::Join, without `look_up`. REQUIRES: CheckSeedOptions passes.
// FailedPrecondition: the bus is closed to a seed.
absl::StatusOr<Service::Seeds> SeedBuses(const ServerOptions& options);

// Does what Service::Seeds::look_up asks for. Lives on the thread of its loop.
class SeedLookups {
 public:
  // Both must outlive this object.
  SeedLookups(uv_loop_t* loop, const ServerOptions& options) : loop_(loop), options_(options) {}

  // REQUIRES: no other lookup of this seed is under way.
  void LookUp(const Endpoint& seed, Service::Seeds::Found found);

 private:
  using Hosts = std::set<std::string>;

  // Calls `then` with the addresses of `host`, at once if it is an address.
  void Resolve(const Endpoint& seed, const std::string& host, std::function<void(Hosts)> then);
  std::vector<Endpoint> BusesAt(const Endpoint& seed, const Hosts& hosts, const Hosts& own);

  uv_loop_t* const loop_;
  const ServerOptions& options_;
  std::map<Endpoint, std::unique_ptr<uv::Lookup>> lookups_;  // By seed.
  std::set<Endpoint> closed_to_;  // Seeds at which the bus is closed, once that was said.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_SEEDS_H_
