// The port to the disk.

#ifndef CLUSTERKIT_STATE_STORE_H_
#define CLUSTERKIT_STATE_STORE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/slot_map.h"
#include "clusterkit/types.h"

namespace clusterkit {

// What a node must remember over a restart.

struct NodeRecord {
  NodeId id;
  ShardId shard;
  Endpoint bus, client;
  Role role = Role::kPrimary;
  Voting voting = Voting::kWithSlots;
  std::optional<NodeId> primary;
  Health health = Health::kOnline;
  Epoch config_epoch;  // A primary's own; zero for replicas.
  Epoch term = {};     // See NodeView.
  uint64_t voter_turn = 1;
  bool no_failover = false;
  // Of NodeDetails. The rest returns with the first heartbeat of each node.
  std::string hostname, name;
  friend bool operator==(const NodeRecord&, const NodeRecord&) = default;
};

// Which elections of a shard may have been won with this node's vote. Only files of releases up
// to 0.4 have this, like sets of copies, LostVoters, `gave_up` and `provisional`.
struct VoteDoubt {
  Epoch undecided;  // The last one; zero: none.
  Epoch before;     // And the one before that.
  NodeId leader;    // Leads by an earlier one, and is not counted as a voter. Zero: nobody.
  friend bool operator==(const VoteDoubt&, const VoteDoubt&) = default;
};

// What a voter has promised in one shard: its last vote, and the set of copies that it accepted
// last.
struct VoteRecord {
  ShardId shard;
  Epoch epoch;  // To accept a set is to vote for its term.
  NodeId candidate;
  CopySet copies = {};
  VoteDoubt doubt = {};
  friend bool operator==(const VoteRecord&, const VoteRecord&) = default;
};

// Voters were lost, and what they knew of sets of copies is still to be learned.
struct LostVoters {
  // A list of this length may be incomplete.
  static constexpr size_t kMostUnheard = 256;

  // The sets of so many admitted voters are enough. Zero: nothing is to be learned.
  uint32_t to_hear = 0;
  std::vector<NodeId> unheard = {};  // The lost voters that have not told their sets. Ascending.
  bool was_admitted = false;         // This node was, when it was a voter last.
  friend bool operator==(const LostVoters&, const LostVoters&) = default;
};

// How far a new voter has come.
struct VoterMemory {
  bool admitted = false;  // This node is a voter that may use its vote.
  // It is not, and took the place of a voter: what that one knew is still to be learned.
  bool inherits = false;
  // It never learned that. An operator had it go on without.
  bool gave_up = false;
  // This node is admitted, but has not yet seen an owner for each slot. So the voters that admitted
  // it may not be the cluster that it is to join.
  bool provisional = false;
  LostVoters lost = {};
  std::optional<NodeId> former = {};  // The voter whose place it took, if its word helps.
  friend bool operator==(const VoterMemory&, const VoterMemory&) = default;
};

// All votes given, one per shard, and the epoch at or below which none is given any more.
struct VoteLedgerState {
  Epoch floor;
  VoterMemory voter = {};              // Without it a restart has to wait anew.
  std::vector<VoteRecord> votes = {};  // Ascending by shard; one entry a shard.
  friend bool operator==(const VoteLedgerState&, const VoteLedgerState&) = default;
};

// About 100 bytes a node and its names, and the slot map. Always saved whole.
struct PersistentState {
  NodeId self;
  Epoch current_epoch;
  // Empty if the file knows no ledger (it came from Redis): the node then waits as a new voter.
  std::optional<VoteLedgerState> ledger;
  std::vector<NodeRecord> nodes;  // Ascending by id, self included, one entry a node.
  SlotMap slots;                  // Every owner is among `nodes`.
  OpenSlots open_slots;           // Of this node.
  // The record and this node's promises, in the core's own encoding; about 100 bytes more a node.
  // Only with a `ledger`. See StateStore::CarriesRecord.
  std::string record = {};
  friend bool operator==(const PersistentState&, const PersistentState&) = default;
};

// Loop thread only.
class StateStore {
 public:
  using Done = absl::AnyInvocable<void(absl::Status)>;

  virtual ~StateStore() = default;

  // NotFound: first start. DataLoss: damaged, with place and reason; the caller must not go on,
  // and nothing was overwritten. FailedPrecondition: in use by another process.
  virtual absl::StatusOr<PersistentState> Load() = 0;
  // What an operator should know of the last successful Load; empty if there is nothing. A Node
  // passes it to Observer::OnWarning.
  virtual std::string LoadWarning() const { return {}; }

  // Replaces the whole state: after a crash either an older state or this one is found, never a
  // mix. With `sync`, `done(OK)` means durable. `done` is called once, on the loop thread,
  // possibly before Save returns. At most one Save is under way: the caller waits for `done`.
  virtual void Save(const PersistentState& state, bool sync, Done done) = 0;

  // Whether Load returns PersistentState::record as it was saved. If not, the node keeps no record.
  virtual bool CarriesRecord() const { return false; }
  // Names the place where the state is kept: the same after a restart, and another for a copy of
  // the state. A node whose state is a copy does not vote until it is readmitted.
  virtual uint64_t Identity() const { return 0; }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_STATE_STORE_H_
