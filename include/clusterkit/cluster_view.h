// What a node knows of the cluster, as an immutable value for the data plane.

#ifndef CLUSTERKIT_CLUSTER_VIEW_H_
#define CLUSTERKIT_CLUSTER_VIEW_H_

#include <algorithm>
#include <atomic>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/options.h"
#include "clusterkit/record.h"
#include "clusterkit/slot.h"
#include "clusterkit/slot_map.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// Slots on their way from one shard to another, as the node at either end knows them.
// Spec: "Cluster live reconfiguration".

// Which end of a migration this node is.
enum class SlotMigration : uint8_t {
  kExporting,  // We own the slot and its keys go to the peer. Redis says "migrating".
  kImporting,  // The peer owns the slot and its keys come to us.
};

// What Node::MoveSlots has still to do: these slots of ours are to become the target's.
struct SlotMovePlan {
  NodeId target;
  SlotSet slots;  // Those under way included.
  friend bool operator==(const SlotMovePlan&, const SlotMovePlan&) = default;
};

// At most one mark a slot. Thread-compatible; as part of a view, read-only.
class OpenSlots {
 public:
  struct Mark {
    SlotMigration direction = SlotMigration::kExporting;
    NodeId peer;
    friend bool operator==(const Mark&, const Mark&) = default;
  };
  // Slots with the same mark.
  struct Group {
    Mark mark;
    SlotSet slots;
  };

  bool HasNoMarks() const { return marks_.empty(); }  // There may be a plan.
  size_t Count() const { return marks_.size(); }
  // nullptr: the slot is stable. Valid until the next change.
  const Mark* Find(SlotId slot) const;
  // Every open slot, ascending.
  const absl::btree_map<SlotId, Mark>& marks() const { return marks_; }
  // In order of direction and peer; no group is empty.
  std::vector<Group> Groups() const;
  SlotSet SlotsWith(const Mark& mark) const;

  // Replaces what was marked before.
  void Open(const SlotSet& slots, const Mark& mark);
  void Close(const SlotSet& slots);
  const std::optional<SlotMovePlan>& plan() const { return plan_; }
  void SetPlan(std::optional<SlotMovePlan> plan) { plan_ = std::move(plan); }

  friend bool operator==(const OpenSlots&, const OpenSlots&) = default;

 private:
  absl::btree_map<SlotId, Mark> marks_;
  std::optional<SlotMovePlan> plan_;
};

// Which copies of a shard's data a safe write must reach, and which may be elected.
//
// A safe write is acknowledged only when every copy that could be elected has it. So it survives
// the loss of its primary. docs/safe_writes.md explains the idea to a host and to an operator.

// Names the data that a node holds, not the node. The host keeps the number with the data. Data
// that was lost takes its number with it, and what replaces it gets a new number.
struct CopyId {
  NodeId node;
  uint64_t number = 0;  // Never zero for a copy that takes part in safe writes.
  friend auto operator<=>(const CopyId&, const CopyId&) = default;
};

// No set has more members. Further replicas copy the data, too, but a safe write does not wait for
// them, and they cannot be elected.
inline constexpr size_t kMaxCopies = 16;

// The copies of one shard that may be elected. The primary proposes sets, and the voters keep them.
struct CopySet {
  // The epoch of the election that the proposing primary had won. Zero: there is no set.
  Epoch term;
  uint64_t version = 0;         // Grows with each set of a term.
  std::vector<CopyId> members = {};  // Ascending. Empty: any copy may be elected.
  // An operator had a copy elected that was in no set, or a voter go on without knowing the sets
  // there were. Safe writes from before may be lost. All later sets say so, too.
  bool tainted = false;

  // Any copy may be elected: there was never a set, or safe writes were switched off.
  bool open() const { return members.empty(); }
  bool Admits(const CopyId& copy) const {
    return open() || std::binary_search(members.begin(), members.end(), copy);
  }
  // Any copy of that node.
  bool AdmitsCopyAt(const NodeId& node) const {
    const auto copy = std::lower_bound(members.begin(), members.end(), CopyId{node});
    return open() || (copy != members.end() && copy->node == node);
  }
  friend bool operator==(const CopySet&, const CopySet&) = default;
  // A later set replaces an earlier one.
  static std::strong_ordering Compare(const CopySet& a, const CopySet& b) {
    if (const auto order = a.term <=> b.term; order != 0) return order;
    return a.version <=> b.version;
  }
};

// What a replica has told its primary, over the replication link of their hosts.
struct ConfirmedCopy {
  CopyId copy;
  // ShardCopies::term at the replica when it confirmed. So a confirmation is not taken for one of
  // the data of another primary.
  Epoch term;
  uint64_t offset = 0;  // It has everything up to here.
  friend bool operator==(const ConfirmedCopy&, const ConfirmedCopy&) = default;
};

// What a host has to know for safe writes.
struct ShardCopies {
  enum class State : uint8_t {
    // Switched off, here or at another node that has to take part, or the host has not named its
    // copy, or this node leads no data. See Options::safe_writes.
    kOff,
    kBeginning,  // The voters have not agreed yet to a set of copies under this primary.
    kReady,
    // Fewer copies than Options::min_copies follow the primary, or the voters have not agreed for
    // longer than Options::node_timeout.
    kTooFew,
  } state = State::kOff;
  // What a replica confirms it marks with this. Zero: it does not follow the leader of its shard.
  Epoch term;
  // Names `must_have`, and grows with each change of it. See ReplicationStatus::obeys_copies.
  uint64_t number = 0;
  // A write is safe when each of these copies has it. Ascending; this node's own copy is among
  // them.
  std::vector<CopyId> must_have;
  CopySet agreed;  // The set that a majority of the voters has accepted last.
  friend bool operator==(const ShardCopies&, const ShardCopies&) = default;

  // Up to which offset all writes are safe. Empty: none is, for want of copies or of agreement.
  // `own`: how far the data of this primary has come.
  std::optional<uint64_t> SafeUpTo(const NodeId& self, uint64_t own,
                                   const std::vector<ConfirmedCopy>& confirmed) const;
};

// What the library tells of a member of a group or a node of a service. Programs only read it.
struct JobDetails {
  int partitions = 0;   // See Ownership::partitions.
  bool yields = false;  // From GroupHandle::YieldSlots until the member can take slots again.
  // The InitialData::id of a service's node, if it has one. Zero: the node cannot open its backup.
  std::optional<uint64_t> backup = {};
  // Opaque text that names the state machine calls which were running when the node crashed.
  std::string suspected_calls = {};
  int weight = 100;  // Of a member of a group: see Ownership::weight.
  friend bool operator==(const JobDetails&, const JobDetails&) = default;
};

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
  JobDetails job = {};
  friend bool operator==(const NodeView&, const NodeView&) = default;
};

namespace metadata {
class HostedLeases;
class Leases;
}  // namespace metadata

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

  // A view gives out its lease as const. These two are for a program that builds its own views
  // (docs/control_plane.md), which calls them from one thread. Extend never shortens the lease,
  // and has no effect after Revoke.
  void Extend(Instant until) { ExtendEach(Ends{until, until, until}); }
  void Revoke();

 private:
  friend class Grants;
  friend class Serving;
  friend class metadata::HostedLeases;
  friend class metadata::Leases;

  void ExtendEach(const Ends& ends);
  void EndReads();      // Ends reads_until() alone, until the next Extend.
  void EndExclusion();  // Ends all but safe_until(), until the next Extend.
  // Revoke() calls the last `watcher`, before any peer hears of it.
  void WhenRevoked(std::function<void()> watcher) const { watcher_ = std::move(watcher); }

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
  // In a service, a slot's owner is the node that hosts its primary. Ask Service::TokenFor whether
  // that node may serve the slot now, because serve_until() and AuthorityFor always say no there.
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
  friend class NodeTable;
  // `nodes` may be shared with earlier views.
  ClusterView(uint64_t version, std::shared_ptr<const ViewedNodes> nodes, OwnSituation own);

  uint64_t version_;
  std::shared_ptr<const ViewedNodes> nodes_;
  const NodeView* self_;
  const SlotMap* slots_;
  OwnSituation own_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CLUSTER_VIEW_H_
