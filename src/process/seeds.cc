#include "process/seeds.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/uv/address.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "node/runtime/seeds.h"
#include "process/core/settings.h"

namespace clusterkit {
namespace {

bool IsClosedTo(const std::string& address, const ServerOptions& options) {
  return options.security == nullptr && !options.node.open_bus && !IsLoopback(address);
}

absl::Status ClosedBus(const std::string& address) {
  return absl::FailedPreconditionError(absl::StrCat(
      "a seed is at ", address, ", and this node takes links from loopback addresses only: use ",
      "TLS (ServerOptions::security), or trust the network (--open-bus)"));
}

absl::Status CheckNames(const ServerOptions& options) {
  const auto& metadata = options.node.details.metadata;
  const auto zone = metadata.find(NodeDetails::kZone);
  if (!options.zone.empty() && zone != metadata.end() && zone->second != options.zone) {
    return absl::InvalidArgumentError("zone and node.details name two zones: set only one of them");
  }
  const std::string& name = options.node.cluster_name;
  if (!options.cluster_name.empty() && !name.empty() && name != options.cluster_name) {
    return absl::InvalidArgumentError("cluster_name and node.cluster_name differ: set only one");
  }
  Options named;
  named.bus.port = named.client.port = 1;
  named.cluster_name = options.cluster_name;
  CLUSTERKIT_RETURN_IF_ERROR(named.Validate());
  named.details.metadata[NodeDetails::kZone] = options.zone;
  if (named.details.Validate().ok()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a zone is named by at most ",
                                                 NodeDetails::kMaxValueBytes,
                                                 " bytes of UTF-8 without control characters"));
}

}  // namespace

absl::Status CheckSeedOptions(const ServerOptions& options) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckNames(options));
  if (options.seeds.empty()) {
    return absl::InvalidArgumentError(
        "a node finds its cluster by seeds: give --seeds, which may name this node too");
  }
  for (const Endpoint& seed : options.seeds) CLUSTERKIT_RETURN_IF_ERROR(CheckPort(seed.port));
  const Service::Seeds seeds = SeedsOf(options);
  return CheckedSeeds({seeds.buses, seeds.expect, seeds.copies}).status();
}

absl::Status CheckPort(uint16_t port) {
  if (port > 0 && port <= UINT16_MAX - kBusAbove) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("port ", port, ": 1 to ", UINT16_MAX - kBusAbove, " are allowed"));
}

absl::StatusOr<Service::Seeds> SeedBuses(const ServerOptions& options) {
  for (const Endpoint& seed : options.seeds) {
    const auto address = uv::Address::FromLiteral(seed.host, seed.port);
    const bool own = seed == Endpoint{options.host, options.port};
    if (address && !own && IsClosedTo(address->Host(), options)) return ClosedBus(seed.host);
  }
  return SeedsOf(options);
}

void SeedLookups::LookUp(const Endpoint& seed, Service::Seeds::Found found) {
  const Endpoint own = BusOf({options_.host, options_.port});
  Resolve(seed, seed.host, [this, seed, own, found = std::move(found)](const Hosts& hosts) {
    if (seed.port != own.port) return found(BusesAt(seed, hosts, {}));
    // A node finds itself also by a name that has no address yet.
    if (hosts.empty() && absl::EqualsIgnoreCase(seed.host, own.host)) return found({own});
    Resolve(seed, own.host,
            [this, seed, hosts, found](const Hosts& ours) { found(BusesAt(seed, hosts, ours)); });
  });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the std::function owns the lambda.

void SeedLookups::Resolve(const Endpoint& seed, const std::string& host,
                          std::function<void(Hosts)> then) {
  if (const auto address = uv::Address::FromLiteral(host, seed.port))
    return then({address->Host()});
  auto done = [then = std::move(then)](const uv::Lookup::Answer& answer) mutable {
    Hosts hosts;
    if (answer.ok()) {
      for (const sockaddr_storage& address : *answer) hosts.insert(uv::Address(address).Host());
    }
    // The next lookup replaces this one, and destroys this function with it.
    std::exchange(then, nullptr)(std::move(hosts));
  };
  lookups_[seed] = std::make_unique<uv::Lookup>(loop_, host, seed.port, std::move(done));
}

std::vector<Endpoint> SeedLookups::BusesAt(const Endpoint& seed, const Hosts& hosts,
                                           const Hosts& own) {
  std::vector<Endpoint> buses;
  for (const std::string& host : hosts) {
    // The rest of the addresses could let this node found a cluster beside the one that is there.
    if (!own.contains(host) && IsClosedTo(host, options_)) {
      if (closed_to_.insert(seed).second) options_.service.on_notice(ClosedBus(host));
      return {};
    }
    buses.push_back({own.contains(host) ? options_.host : host, seed.port});
  }
  return buses;
}

}  // namespace clusterkit
