// Which nodes are in one zone.

#ifndef CLUSTERKIT_VIEW_ZONE_H_
#define CLUSTERKIT_VIEW_ZONE_H_

#include <string>
#include <string_view>

#include "absl/strings/ascii.h"
#include "base/strings.h"
#include "clusterkit/options.h"

namespace clusterkit {

// Names that differ only in letter case, or in the blanks around them, mean one zone.
inline std::string ZoneKey(std::string_view name) {
  return absl::AsciiStrToLower(absl::StripAsciiWhitespace(Av(name)));
}

// Empty: the node names no zone.
inline std::string ZoneKey(const NodeDetails& details) {
  const auto zone = details.metadata.find(NodeDetails::kZone);
  return zone == details.metadata.end() ? "" : ZoneKey(zone->second);
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_VIEW_ZONE_H_
