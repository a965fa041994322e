// What a node of a service tells the controller of itself and of its replicas.

#ifndef CLUSTERKIT_METADATA_HOST_REPORT_H_
#define CLUSTERKIT_METADATA_HOST_REPORT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "metadata/requests.h"

namespace clusterkit::metadata {

// What a hosted replica says of itself. The controller fills in ElectRequest::process.
struct ReplicaReport {
  ShardId shard;
  uint64_t copy = 0;
  bool synced = false;  // The copy is complete, though perhaps old: see Progress::synced.
  bool linked = false;  // Its log may still grow. Otherwise it ends at `history` and `offset`.
  Epoch history = {};
  uint64_t offset = 0;
  uint64_t bytes = 0;
  // The term in which this primary lacks its data or steps down, and whom it wants to succeed it.
  std::optional<Epoch> gives_up = {};
  std::vector<NodeId> successors = {};
  std::optional<ElectRequest> elect = {};
  std::optional<CopySet> in_sync = {};
  // Slots of the parent that are safe in this shard's log. Null: none.
  std::shared_ptr<const SlotSet> taken = nullptr;
  // The term in which this primary makes progress, or zero. Empty: a release that does not tell.
  std::optional<Epoch> progress_term = {};
  // See placement::Shard. Empty: this replica has not lately led the shard for long enough.
  std::optional<uint64_t> load = {};
  // The term in which only the silent target of its split keeps this primary from progress, or
  // zero.
  Epoch awaits_target = {};
  bool unverified = false;  // See ReplicationStatus::data_unverified.
  bool differs = false;     // This copy is known to have differed from its primary's.
  friend bool operator==(const ReplicaReport&, const ReplicaReport&) = default;
};

// So many replicas are filled at a time in a cluster.
inline constexpr int kMostMoves = 4;

// A node whose copies have lately held up the writes of the sender's primaries.
struct LagReport {
  static constexpr uint64_t kTooMuch = 6;  // This level proves that some node is slow.

  NodeId node;
  uint64_t level = 0;   // From 1 to twice kTooMuch, in proportion to the time lost.
  absl::Duration wait;  // The longest wait, or zero if the node's distance explains the waits.
  friend bool operator==(const LagReport&, const LagReport&) = default;
};

// What a process that hosts replicas says. See PlacementOptions for the settings.
struct HostReport {
  uint64_t shards = 1, copies = 1, weight = 1;
  absl::Duration replace_after;
  bool paused = false;
  std::vector<ReplicaReport> replicas;      // Ascending by shard.
  bool yields = false;                      // The host wants no primaries.
  std::optional<uint64_t> free_bytes = {};  // See placement::Member. Empty: not known.
  std::optional<bool> pause = {};           // What Content::paused is to become.
  std::vector<LagReport> lag_reports = {};
  bool standby = false;  // The host is outside PlacementOptions::primary_zones.
  bool needs_two_zones = false;
  // The host has no links to a majority of the voters, and so gets no lease.
  bool isolated = false;
  friend bool operator==(const HostReport&, const HostReport&) = default;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_HOST_REPORT_H_
