// What PlacementOptions::primary_zones and min_zones mean for one node.

#ifndef CLUSTERKIT_SERVICE_SHARDS_ZONE_RULES_H_
#define CLUSTERKIT_SERVICE_SHARDS_ZONE_RULES_H_

#include <algorithm>
#include <string>

#include "absl/status/status.h"
#include "clusterkit/service/options.h"
#include "view/zone.h"

namespace clusterkit {

// `zone` is a ZoneKey().
inline bool IsPrimaryZone(const std::string& zone, const PlacementOptions& options) {
  const auto names_it = [&](const std::string& name) { return ZoneKey(name) == zone; };
  return options.primary_zones.empty() || std::ranges::any_of(options.primary_zones, names_it);
}

inline absl::Status CheckZoneRules(const PlacementOptions& options, const NodeDetails& node) {
  const bool has_rules = options.min_zones != 1 || !options.primary_zones.empty();
  if (!has_rules || !ZoneKey(node).empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--min-zones and --primary-zones need to know the zone of each node: pass --zone");
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SHARDS_ZONE_RULES_H_
