// What a node needs to find its cluster, or to bootstrap one, by seeds.

#ifndef CLUSTERKIT_NODE_RUNTIME_SEEDS_H_
#define CLUSTERKIT_NODE_RUNTIME_SEEDS_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/node.h"
#include "metadata/bootstrap/seed_port.h"

namespace clusterkit {

// See Service::Seeds.
struct SeedOptions {
  static constexpr size_t kMaxSeeds = 64, kMaxAddresses = 64;
  static constexpr int kMaxExpect = 1024;

  std::vector<Endpoint> buses;
  int expect = 0;
  int copies = 3;
  std::function<void(const Endpoint& seed, std::function<void(std::vector<Endpoint>)> found)>
      look_up = {};
  bool keeps_data = false;  // See metadata::Seeds.
  std::optional<BootstrapMode> bootstrap = std::nullopt;
  bool durable = false;  // See StateMachines::Durable.

  // On one machine no network can hide a cluster, but a wrong directory can hide its data.
  bool IsAutomatic(const std::string& own_host) const;
};

// Returns the seeds without duplicates, and with `expect` set. The errors of Service::Join.
absl::StatusOr<SeedOptions> CheckedSeeds(SeedOptions seeds);
// InvalidArgument: the order is out of range.
absl::Status CheckOrder(const BootstrapOrder& order);

// All of it is used on the thread of the node's loop.
struct SeedPorts {
  Node& node;
  std::function<Instant()> now;
  std::function<void(const absl::Status&)> say;  // Hears the same trouble again and again.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_RUNTIME_SEEDS_H_
