#include "process/core/settings.h"

#include <algorithm>

namespace clusterkit {

Service::Seeds SeedsOf(const ServerOptions& options) {
  Service::Seeds seeds;
  for (const Endpoint& seed : options.seeds) seeds.buses.push_back(BusOf(seed));
  seeds.expect = options.expect;
  seeds.bootstrap = options.bootstrap;
  seeds.copies = options.copies;
  return seeds;
}

ServerOptions ForGroup(ServerOptions options) {
  Options& node = options.node;
  node.quick_detection = node.QuickDetection();
  node.group = node.use_record = true;
  node.safe_writes = node.require_full_coverage = node.allow_replica_migration = false;
  node.voting = Options::ForGroup().voting;
  if (node.max_frame_bytes == Options().max_frame_bytes)
    node.max_frame_bytes = Options::ForGroup().max_frame_bytes;
  options.serve_clients = true;
  return options;
}

Options NodeOptionsOf(const ServerOptions& options) {
  Options node = options.node;
  node.client = {options.host, options.port};
  node.bus = BusOf(node.client);
  node.bus_listen = {options.listen_host.value_or(options.host), node.bus.port};
  if (!options.zone.empty()) node.details.metadata[NodeDetails::kZone] = options.zone;
  if (!options.cluster_name.empty()) node.cluster_name = options.cluster_name;
  if (node.group) return node;
  node.details.metadata[Service::kCopiesPort] = std::to_string(0);  // Not known yet.
  node.safe_writes = true;
  // With a single copy there is none to wait for.
  node.min_copies = std::min(node.min_copies, std::max(1, options.copies));
  node.min_copies_rises = true;
  if (node.voting == Voting::kWithSlots) node.voting = Voting::kAlways;
  return node;
}

}  // namespace clusterkit
