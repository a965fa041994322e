// What the cluster metadata of a group has beside members and shards.

#ifndef CLUSTERKIT_METADATA_GROUP_CONTENT_H_
#define CLUSTERKIT_METADATA_GROUP_CONTENT_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/types.h"
#include "slots/slot_runs.h"

namespace clusterkit::metadata {

inline constexpr size_t kMaxConfigBytes = 16 << 10;
inline constexpr size_t kMaxNamedValues = 256;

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

// Who had some slots last, and so where their latest state is. See group/custody.h.
struct Origin {
  NodeId owner;          // Zero: nobody knows.
  uint64_t token = 0;    // Under which the slots were last served. Zero: the owner has not said.
  bool exports = false;  // The owner keeps that state for its successor.
  uint64_t tenure = 0;  // If the slots were taken by force: the ShardDescriptor::tenure that ended.
  friend auto operator<=>(const Origin&, const Origin&) = default;
};

// Slots on their way from one owner to the next.
struct Succession {
  Origin from;
  SlotRuns slots;
  Epoch at = {};  // Of an arrival: the config epoch in which the shard got the slots.
  friend bool operator==(const Succession&, const Succession&) = default;
};
// Of one list. The slots of further entries go on without their state.
inline constexpr size_t kMaxSuccessions = 2048;

struct ConfigValue {
  std::string bytes;  // At most kMaxConfigBytes.
  friend bool operator==(const ConfigValue&, const ConfigValue&) = default;
};

struct NamedValue {
  std::string name;
  ConfigValue value;  // Not empty.
  friend bool operator==(const NamedValue&, const NamedValue&) = default;
};

struct GroupConfig {
  // The version that programs see, which a change of a named value leaves alone.
  uint64_t VersionOfValue() const { return value_version.value_or(version); }
  // All that counts toward kMaxConfigBytes.
  size_t Bytes() const {
    size_t bytes = value.bytes.size();
    for (const NamedValue& one : named) bytes += one.name.size() + one.value.bytes.size();
    return bytes;
  }
  std::string_view Find(std::string_view name) const {
    const auto found = std::ranges::find(named, name, &NamedValue::name);
    return found != named.end() ? found->value.bytes : std::string_view();
  }
  bool IsSound() const {
    return named.size() <= kMaxNamedValues && Bytes() <= kMaxConfigBytes &&
           VersionOfValue() <= version;
  }
  // The same content under a greater version.
  std::shared_ptr<const GroupConfig> Renumbered(uint64_t greater) const {
    return std::make_shared<GroupConfig>(
        GroupConfig{greater, value, named, VersionOfValue() == 0 ? value_version : std::nullopt});
  }

  uint64_t version = 0;  // Grows with each change, also of a named value.
  ConfigValue value;
  std::vector<NamedValue> named = {};
  std::optional<uint64_t> value_version = {};  // Empty: `version`. Zero: `value` was never set.
  friend bool operator==(const GroupConfig&, const GroupConfig&) = default;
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
  uint64_t version = 0;   // That the request has made. Zero: it has changed nothing.
  bool too_long = false;  // Its condition held, but the result would exceed a limit.
  friend bool operator==(const ConfigAnswer&, const ConfigAnswer&) = default;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_GROUP_CONTENT_H_
