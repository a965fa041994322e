// ShardAssignment tells a replica its part.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_ASSIGNMENT_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_ASSIGNMENT_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "metadata/content.h"
#include "view/members.h"

namespace clusterkit {

// The changes of a replica's role. They are counted, so a replica that reads this struct only now
// and then misses none of them.
struct Leadership {
  struct Election {
    Epoch term;
    CopySet in_sync;  // The set that the voters held at the election.
    bool unclean = false;
    friend bool operator==(const Election&, const Election&) = default;
  };

  std::optional<Election> election;  // The last election that this primary has won.
  uint64_t elections = 0;  // Counts the wins, because a reset node may win a term number again.
  uint64_t primary_changes = 0;  // Grows whenever the replica is to follow another primary.
  uint64_t pause = 0;            // Not 0: writes wait for a handover. See WritePauseChanged.
  friend bool operator==(const Leadership&, const Leadership&) = default;
};

// What the cluster metadata says of one replica. Immutable, but for the lease, which grows.
struct ShardAssignment : ShardMembers {
  // This shard, or one with which its slots may move: its parent or a child.
  struct Relative {
    ShardId shard;
    SlotRuns slots;
    NodeId primary;
    Endpoint address;               // At which that replica is dialled. Empty: not known yet.
    Health health = Health::kFail;  // Of that replica.
    bool lives = false;             // Not all replicas have failed.
    int online = 0;                 // Replicas.
  };

  // The caller then sets `version`, `leadership` and `copies`. `view` is the node's. REQUIRES: its
  // metadata has a replica of `shard` at that node.
  static ShardAssignment FromMetadata(std::shared_ptr<const ClusterView> view, const ShardId& shard,
                                      int min_copies, bool misses_data);

  // Until when the lease allows fast writes, safe requests, and reads that ask no replica.
  Instant serve_until() const { return lease->until(); }
  Instant safe_until() const { return lease->safe_until(); }
  Instant reads_until() const { return lease->reads_until(); }

  const Relative* FindRelative(const ShardId& shard) const;  // Null: it is none, or is gone.
  std::optional<ShardId> ShardOf(SlotId slot) const;         // Empty: no relative has the slot.
  // Where clients reach the owner of the slot, whichever shard that is.
  std::optional<Endpoint> ServerOf(SlotId slot) const;
  bool Exports(SlotId slot) const {
    return std::ranges::any_of(exports,
                               [slot](const auto& one) { return one.slots.Contains(slot); });
  }
  // Whether the replica is the primary of the shard to which this one exports the slot.
  bool MayClaim(const metadata::ReplicaId& replica, SlotId slot) const;

  // No write waits for another copy.
  bool CommitsAlone() const {
    return copies->state == ShardCopies::State::kOff ||
           (copies->state == ShardCopies::State::kReady && copies->must_have.size() <= 1);
  }

  uint64_t version = 0;  // Grows with each change of anything but `leadership`.
  Leadership leadership;
  std::shared_ptr<const ShardCopies> copies;  // The in-sync set. Never null.
  SlotSet slots;                              // That this replica owns, as the primary.
  int slot_count = 0;
  uint64_t token = 0;                       // For slots that the primary gains now.
  std::shared_ptr<const ServeLease> lease;  // Never null.
  std::vector<Relative> relatives;
  std::vector<metadata::Export> exports;  // The metadata lets other shards claim these slots.
  std::optional<uint64_t> backup;         // See metadata::ShardDescriptor::BackupToLoad().
  bool data_missing = false;
  bool primary_alive = false;               // Otherwise requests wait.
  std::shared_ptr<const ClusterView> view;  // For ServerOf().
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_ASSIGNMENT_H_
