// Where the copies of a shard are, and the policy by which a service places them. All types are
// plain values.

#ifndef CLUSTERKIT_PLACEMENT_H_
#define CLUSTERKIT_PLACEMENT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit::placement {

inline constexpr size_t kMaxNodes = 16384;
inline constexpr size_t kMaxShards = kSlotCount;
inline constexpr size_t kMaxListedCopies = 64;  // Of one shard, in whatever state.
inline constexpr int kMaxCopies = 16;
inline constexpr int kMaxWeight = 10000;
inline constexpr uint64_t kMaxShardBytes = uint64_t{1} << 44;  // 16 TiB.
// A smaller shard counts as this large, so that shards with little data are spread by number.
inline constexpr uint64_t kSmallShardBytes = uint64_t{16} << 20;
// From this Shard::load on, a shard's primary is placed by load instead of by number.
inline constexpr uint64_t kBusyLoad = 40;
inline constexpr uint64_t kMaxLoad = uint64_t{1} << 30;

struct Copy {
  NodeId node;
  enum class State : uint8_t {
    kInSync,   // In the shard's in-sync set.
    kBehind,   // Was in the set, and catches up by itself while its node is online.
    kFilling,  // Added by a step, and has not been in the set yet. Counts as a move.
  } state = State::kInSync;
  friend bool operator==(const Copy&, const Copy&) = default;
};

struct Shard {
  ShardId id;
  SlotSet slots = {};
  uint64_t bytes = 0;             // Of one copy. At most kMaxShardBytes.
  NodeId primary = {};            // Has a copy that is in sync.
  std::vector<Copy> copies = {};  // Each on another member. At most kMaxListedCopies.

  // What the steps leave behind.
  std::optional<NodeId> outgoing = {};     // AddCopy::replaces of the latest AddCopy. May be stale.
  std::optional<NodeId> successor = {};    // While a HandOver runs. Has a copy.
  std::optional<ShardId> split_from = {};  // While this shard takes the slots of a Split.

  uint64_t load = 0;  // Requests a second, as they have lasted for a while. At most kMaxLoad.
  friend bool operator==(const Shard&, const Shard&) = default;
};

struct Policy {
  int copies = 3;      // Wanted for each shard, its primary included. 1 to kMaxCopies.
  int min_copies = 2;  // What a safe write needs at present. 1 to `copies`.
  // The copies of a node that is away for this long are replaced. At least `node_timeout`; infinite
  // for never.
  absl::Duration replace_after = absl::Minutes(5);
  // After so long an absence, a shard that is left below `min_copies` gets another copy. A node
  // must also be online for this long before it is given work for the sake of balance. Positive.
  absl::Duration node_timeout = absl::Seconds(15);
  // Shards are split while there are fewer than this for each node. Not negative; zero for never.
  int shards_per_node = 2;
  // A move is a copy that is being filled, or a split. It occupies the nodes that receive and the
  // primary that sends. One that stands still because a node is away does not count. At least 1.
  int max_moves = 4;
  int max_moves_per_node = 2;
  int max_handovers = 8;                           // At a time. At least 1.
  uint64_t bytes_per_second = uint64_t{64} << 20;  // For all moves together. Zero for no limit.
  bool paused = false;                             // No step begins, not even a repair.
  // With 2, a shard whose living copies are in one zone counts as below `min_copies`. 1 or 2.
  int min_zones = 1;
  friend bool operator==(const Policy&, const Policy&) = default;
};

}  // namespace clusterkit::placement

#endif  // CLUSTERKIT_PLACEMENT_H_
