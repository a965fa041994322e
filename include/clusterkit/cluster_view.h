// What a node knows of the cluster, as an immutable value for the data plane.

#ifndef CLUSTERKIT_CLUSTER_VIEW_H_
#define CLUSTERKIT_CLUSTER_VIEW_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/copy_set.h"
#include "clusterkit/node_details.h"
#include "clusterkit/open_slots.h"
#include "clusterkit/record.h"
#include "clusterkit/slot.h"
#include "clusterkit/slot_map.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

struct NodeView {
  NodeId id;
  ShardId shard;
  Endpoint bus, client;
  Role role = Role::kPrimary;
  Voting voting = Voting::kWithSlots;
  std::optional<NodeId> primary;  // Of a replica, when known.
  Health health = Health::kOnline;
  Epoch config_epoch;  // A primary's own; zero for replicas.
  // The epoch of the election that gave a primary its shard; a replica has that of the primary
  // whose data it follows. Of two primaries of a shard the one of the later term leads it. Zero as
  // long as the shard has had no safe writes.
  Epoch term = {};
  uint64_t voter_turn = 1;  // Grows each time the node ceases to be a voter.
  bool safe_writes = false;  // The node has said that its Options::safe_writes is set.
  bool no_failover = false;
  int replica_priority = kUsualReplicaPriority;
  // Our link to it is up, or the controller's if we need none (Options::max_mesh_nodes). Always
  // true for self.
  bool linked = false;
  int slot_count = 0;
  NodeDetails details;
  friend bool operator==(const NodeView&, const NodeView&) = default;
};

// How long this node may serve, shared by the successive views of one term of authority. The
// term ends, for every view that shares it, the moment the node knows that it was replaced.
class ServeLease {
 public:
  // See the functions of ClusterView. `reads` <= `serve` <= `safe`.
  struct Ends {
    Instant reads = Instant::InfinitePast(), serve = reads, safe = serve;
  };

  Instant until() const { return Load(until_ns_); }
  Instant reads_until() const { return Load(reads_until_ns_); }
  Instant safe_until() const { return Load(safe_until_ns_); }
  // Control side only. Never shortens.
  void Extend(Instant until) { ExtendEach(Ends{until, until, until}); }
  void ExtendEach(const Ends& ends);
  // Control side only. Ends reads_until() alone, until the next Extend.
  void EndReads();
  // Control side only. Ends all but safe_until(), until the next Extend.
  void EndExclusion();
  // Control side only. After it Extend has no effect.
  void Revoke();
  // Control side only. Revoke() calls the last `watcher`, before any peer hears of it.
  void WhenRevoked(std::function<void()> watcher) const { watcher_ = std::move(watcher); }

 private:
  static Instant Load(const std::atomic<int64_t>& ns) {
    return {absl::Nanoseconds(ns.load(std::memory_order_acquire))};
  }

  std::atomic<int64_t> until_ns_{INT64_MIN}, reads_until_ns_{INT64_MIN}, safe_until_ns_{INT64_MIN};
  bool revoked_ = false;
  mutable std::function<void()> watcher_;
};

enum class DownReason : uint8_t {
  kNone,
  kStarting,       // Too early after start to know.
  kSlotUncovered,  // A slot has no owner or a failed one, and full coverage is required.
  kMinority,       // A majority of voters is out of reach, or was until a moment ago.
};

// What a view says of this node alone, beside its entry among the nodes.
struct OwnSituation {
  ClusterState state = ClusterState::kFail;
  DownReason down_reason = DownReason::kStarting;
  bool data_missing = false;
  bool allow_reads_when_down = false;
  std::shared_ptr<const ServeLease> lease;              // Never null.
  std::shared_ptr<const OpenSlots> open_slots;          // Null: none.
  std::shared_ptr<const ShardCopies> copies = nullptr;  // Null: no safe writes.
  std::shared_ptr<const RecordStatus> record = nullptr;  // Its voters are among the nodes.
  std::shared_ptr<const ServeLease> grant_lease = nullptr;  // Null: `lease`.
  bool awaits_copy = false;
};

struct ViewedNodes;

// Immutable but for the lease. Safe to read from any thread, for as long as one holds it.
class ClusterView {
 public:
  using Nodes = std::vector<std::shared_ptr<const NodeView>>;

  ClusterView(uint64_t version, NodeId self, Nodes nodes, std::shared_ptr<const SlotMap> slots,
              OwnSituation own);
  // For the library: `nodes` may be shared with earlier views.
  ClusterView(uint64_t version, std::shared_ptr<const ViewedNodes> nodes, OwnSituation own);

  uint64_t version() const { return version_; }  // Grows at each published change.
  const NodeView& self() const { return *self_; }
  const NodeView* Find(const NodeId& id) const;
  // Ascending by id, self included. After a change of nodes the first call of this, or of another
  // function that lists nodes of all shards, takes a pass over all nodes.
  const Nodes& nodes() const;
  size_t node_count() const;
  // Calls `visit(was, is)` for each node that may differ from its entry in `before`, ascending.
  // Null means that the view lacks the node. Two views of one Node are compared in about the time
  // of their difference.
  void ForEachChange(const ClusterView& before,
                     absl::FunctionRef<void(const NodeView* was, const NodeView* is)> visit) const;
  // The nodes of this node's shard, and those that follow this node. Ascending, self included.
  const std::vector<const NodeView*>& shard_nodes() const;
  size_t failed_owner_count() const;  // Primaries that own slots and are FAIL.
  const SlotMap& slots() const { return *slots_; }
  const NodeView* OwnerOf(SlotId slot) const;  // nullptr when unbound.

  ClusterState state() const { return own_.state; }
  DownReason down_reason() const { return own_.down_reason; }
  // This node owns slots, but has lost their data or has stepped down. The host must not serve
  // these slots, and must not copy what is here to replicas.
  bool data_missing() const { return own_.data_missing; }
  // This node is a replica, and its host's latest report does not say Progress::synced.
  bool awaits_copy() const { return own_.awaits_copy; }
  bool allow_reads_when_down() const { return own_.allow_reads_when_down; }
  // Slots that this node, a primary, gives away or receives.
  const OpenSlots& open_slots() const { return *own_.open_slots; }
  // Whether safe writes are possible, and which copies must have them.
  const ShardCopies& copies() const { return *own_.copies; }
  // Null unless the cluster keeps a record.
  const RecordStatus* record() const { return own_.record.get(); }

  // From this moment on the host must not execute or acknowledge any request for this node's slots.
  // The node puts the moment off all the time, also while the view stays the same. So read it anew
  // for each request.
  Instant serve_until() const { return own_.lease->until(); }
  // The same for safe writes, and for reads that the in-sync set confirms: see
  // Options::confirms_reads. Never before serve_until(). It is later while the lease of a silent
  // predecessor runs out.
  Instant safe_until() const { return own_.lease->safe_until(); }
  // Until this moment no other node acknowledges a write to this node's slots, so a read needs no
  // confirmation. It is serve_until(), unless Options::confirms_reads is set or was until lately.
  Instant reads_until() const { return own_.lease->reads_until(); }
  // The lease of this node's grants. Never null. It outlasts serve_until() when a member of a group
  // releases some of the slots that this view shows.
  const std::shared_ptr<const ServeLease>& grant_lease() const {
    return own_.grant_lease != nullptr ? own_.grant_lease : own_.lease;
  }

  // The record names the voters. Without a record, a voter is a primary that owns at least one
  // slot, or a node with Voting::kAlways or kWitness.
  // Failed nodes are voters, too. Quorum, failure reports and votes all count these nodes.
  bool IsVoter(const NodeId& id) const;
  const std::vector<NodeId>& voters() const;  // Ascending.
  size_t online_voter_count() const;
  // Two views of one Node with the same number have the same voters, and each voter has the same
  // shard, role, term, voter_turn and safe_writes in both. Never zero.
  uint64_t voters_version() const;
  // Majority of the voters: voters/2 + 1.
  int Quorum() const { return static_cast<int>(voters().size()) / 2 + 1; }

  // Only primaries own slots.
  const std::vector<const NodeView*>& slot_owners() const;
  // The other primaries: new nodes, and those that were replaced and have not said yet that they
  // know.
  const std::vector<const NodeView*>& primaries_without_slots() const;
  // The slot-owning primary of a shard; nullptr if none is known. Should there be two, the one of
  // the later term, or else of the greater config epoch.
  const NodeView* PrimaryOf(const ShardId& shard) const;

 private:
  uint64_t version_;
  std::shared_ptr<const ViewedNodes> nodes_;
  const NodeView* self_;
  const SlotMap* slots_;
  OwnSituation own_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CLUSTER_VIEW_H_
