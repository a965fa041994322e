// What PlacementOptions::primary_zones and min_zones mean for one node.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_ZONE_RULES_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_ZONE_RULES_H_

#include <algorithm>
#include <string>

#include "absl/status/status.h"
#include "clusterkit/service/placement_options.h"
#include "model/zone.h"

namespace clusterkit {

inline bool HasZoneRules(const PlacementOptions& options) {
  return options.min_zones != 1 || !options.primary_zones.empty();
}

// `zone` is a ZoneKey().
inline bool IsPrimaryZone(const std::string& zone, const PlacementOptions& options) {
  const auto names_it = [&](const std::string& name) { return ZoneKey(name) == zone; };
  return options.primary_zones.empty() || std::ranges::any_of(options.primary_zones, names_it);
}

inline absl::Status CheckZoneRules(const PlacementOptions& options, const NodeDetails& node) {
  if (!HasZoneRules(options) || !ZoneKey(node).empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--min-zones and --primary-zones need to know the zone of each node: pass --zone");
}

// For a process with one shard, which would otherwise ignore a demand for safety.
inline absl::Status RefuseZoneRules(const PlacementOptions& options) {
  if (!HasZoneRules(options)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--min-zones and --primary-zones need many shards in each node: leave them out, or restore a "
      "backup into a cluster that is started with --seeds");
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_ZONE_RULES_H_
