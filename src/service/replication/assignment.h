// ShardAssignment tells a replica its part.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_ASSIGNMENT_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_ASSIGNMENT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <set>

#include "clusterkit/cluster_view.h"
#include "clusterkit/copy_set.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "engine/shard/members.h"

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
  uint64_t elections = 0;   // Counts the wins, because a reset node may win a term number again.
  uint64_t followings = 0;  // Grows whenever the replica is to follow another primary.
  uint64_t pause = 0;       // Not 0: writes wait for a handover. See WritePauseChanged.
  absl::Duration pause_lasts = absl::InfiniteDuration();  // The limit of that pause.
  bool awaited = false;  // The replica is to take over as soon as it has everything.
  friend bool operator==(const Leadership&, const Leadership&) = default;
};

// NodeAssignment derives this from the view of a node with one shard, and RowAssignment from the
// shard's row in the metadata. Immutable, but for the lease, which grows.
class ShardAssignment : public ShardMembers {
 public:
  virtual ~ShardAssignment() = default;

  // --- The lease: see ClusterView ----------------------------------------------------------------
  virtual Instant serve_until() const = 0;
  virtual Instant safe_until() const = 0;
  virtual Instant reads_until() const = 0;

  // --- Other shards, as far as slots may move between them and this one --------------------------
  struct Primary {
    NodeId id;
    Endpoint address;  // To be dialled. Empty: not known yet.
    Health health = Health::kFail;
    bool has_slots = false;
  };
  // The replica that owns the shard's slots, or is about to receive its first one.
  virtual std::optional<Primary> PrimaryOf(const ShardId& shard) const = 0;
  struct Census {
    bool lives = false;  // Not all replicas have failed.
    int online = 0;
  };
  virtual Census CensusOf(const ShardId& shard) const = 0;
  // All other shards that have data and a replica that has not failed. Empty: that is not known.
  virtual std::optional<std::set<ShardId>> LivingShards() const = 0;
  virtual std::optional<ShardId> ShardOf(SlotId slot) const = 0;
  // Where clients reach the owner of the slot.
  virtual std::optional<Endpoint> ServerOf(SlotId slot) const = 0;
  // The primary at the other end, if the cluster shows that the slot moves.
  virtual std::optional<NodeId> PeerOf(SlotId slot) const = 0;

  // No write waits for another copy.
  bool CommitsAlone() const {
    return copies->state == ShardCopies::State::kOff ||
           (copies->state == ShardCopies::State::kReady && copies->must_have.size() <= 1);
  }
  bool recorded() const { return recorded_min_copies.has_value(); }

  uint64_t version = 0;  // Grows with each change of anything but `leadership`.
  Leadership leadership;
  std::shared_ptr<const ShardCopies> copies;  // The in-sync set. Never null.
  SlotSet slots;                              // That this replica owns, as the primary.
  int slot_count = 0;
  uint64_t token = 0;                       // For slots that the primary gains now.
  std::shared_ptr<const ServeLease> lease;  // Behind the three functions above.
  SlotSet exporting;                        // The metadata lets other shards claim these.
  // The shard has a primary, a log and an in-sync set even without slots.
  bool permanent = false;
  std::optional<uint64_t> backup;  // See record::Row::BackupToLoad().
  bool alone = false;              // No other node is known.
  bool data_missing = false;
  // What requests may do. Otherwise they wait.
  enum class Access : uint8_t { kNone, kStaleReads, kAll } access = Access::kNone;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_ASSIGNMENT_H_
