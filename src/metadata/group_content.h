// What the cluster metadata of a group has beside members and shards.

#ifndef CLUSTERKIT_METADATA_GROUP_CONTENT_H_
#define CLUSTERKIT_METADATA_GROUP_CONTENT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "clusterkit/types.h"
#include "slots/slot_runs.h"

namespace clusterkit::metadata {

inline constexpr size_t kMaxConfigBytes = 16 << 10;

// Slots that were taken from a member by force. Nobody owns them until the member's lease is over.
struct Fence {
  uint64_t at = 0;  // The version that took them.
  NodeId from;
  SlotRuns slots;
};

// Slots that a member is to release. The member owns them until then.
struct Revocation {
  uint64_t at = 0;  // The version that asked for them.
  SlotRuns slots;
  friend bool operator==(const Revocation&, const Revocation&) = default;
};

struct ConfigValue {
  std::string bytes;  // At most kMaxConfigBytes.
  friend bool operator==(const ConfigValue&, const ConfigValue&) = default;
};

struct GroupConfig {
  uint64_t version = 0;
  ConfigValue value;
};

// What a node keeps of a group that it has given up, until its next group has taken that over.
struct CarryOver {
  uint64_t token = 0;  // The greatest that the node has known.
  std::shared_ptr<const GroupConfig> config = nullptr;
  uint64_t cluster = 0;  // The id of that group.
  bool yielded = false;  // That group was at work, and has given way to an elder one.
  friend bool operator==(const CarryOver&, const CarryOver&) = default;
};
// No clock and no carry-over is greater, so a false peer cannot use up the tokens.
inline constexpr uint64_t kGreatestToldToken = uint64_t{3} << 60;

// The last group that has merged into this one.
struct Merge {
  uint64_t count = 0, cluster = 0;
  bool config_dropped = false;
};

// What became of a member's last request to change the configuration.
struct ConfigAnswer {
  uint64_t id = 0;
  uint64_t version = 0;  // That the request has made. Zero: its condition did not hold.
  friend bool operator==(const ConfigAnswer&, const ConfigAnswer&) = default;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_GROUP_CONTENT_H_
