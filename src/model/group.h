// What the cluster metadata of a group has beside members and rows.

#ifndef CLUSTERKIT_SRC_MODEL_GROUP_H_
#define CLUSTERKIT_SRC_MODEL_GROUP_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "clusterkit/types.h"
#include "model/slot_runs.h"

namespace clusterkit::record {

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

// What became of a member's last request to change the configuration.
struct ConfigAnswer {
  uint64_t id = 0;
  uint64_t version = 0;  // That the request has made. Zero: its condition did not hold.
  friend bool operator==(const ConfigAnswer&, const ConfigAnswer&) = default;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_MODEL_GROUP_H_
