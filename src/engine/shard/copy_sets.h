// Which copies of a shard must have a safe write, at its primary.

#ifndef CLUSTERKIT_SRC_ENGINE_SHARD_COPY_SETS_H_
#define CLUSTERKIT_SRC_ENGINE_SHARD_COPY_SETS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/copy_set.h"
#include "clusterkit/event.h"
#include "clusterkit/failover_coordinator.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "clusterkit/voter_sets.h"
#include "engine/effects.h"
#include "engine/shard/members.h"

namespace clusterkit {

// The voters decide which copies may be elected, and the primary acknowledges a safe write when all
// of these have it. The primary proposes each change, and until a majority of the voters has
// accepted the change, a safe write waits for the copies of both sets.
//
// A copy enters in this order: the host waits for the copy, too; the copy has everything up to that
// moment; the primary proposes a set with it. A copy leaves when it keeps a safe write waiting.
//
// A primary makes sets only in a term that it has won since its process began. What it proposed
// before a restart it does not know any more.
//
// Thread-compatible. Models: copies.pml and copies_voters.pml in verification/.
class CopySets {
 public:
  explicit CopySets(const Options& options) : options_(&options) {}  // Outlives this.

  // This node is a primary or a replica anew.
  void OnNewRole();
  // This node has won an election of its shard. `before`: what its voters knew.
  void OnElected(Epoch term, const SafeWritesBefore& before);
  // This node has won one since it is a primary, and since its process began.
  bool elected() const { return term_.has_value(); }
  // Slots that may lack safe writes come to this primary. With a record, the record says so.
  void OnTaintedSlots() { before_.tainted = tainted_slots_ = true; }
  // A voter has answered. `counts`: the digest of whom it counts among the voters.
  void OnAnswer(const NodeId& voter, uint64_t counts, const CopiesAnswer& answer);
  // With a record no voter answers: the record has this set now.
  void OnCommitted(const CopySet& set);
  // The set that waits for the voters, if any.
  const std::optional<CopySet>& proposed() const { return proposed_; }

  struct Situation {
    const VoterSets& voters;
    const ReplicationStatus& replication;  // As the host reported last.
    Epoch voted;       // The greatest epoch in which this node itself voted for its shard.
    CopySet accepted;  // The set of its shard that this node holds as a voter.
    // Whether that replica is to be left out as soon as enough others are in sync.
    absl::FunctionRef<bool(const NodeId&)> leaving;
    bool leads;  // It is a primary with slots, and has their data.
    Instant now;
    bool hosted = false;  // The process has many shards.
    int min_zones = 1;    // See PlacementOptions.
  };
  struct Decision : Effects {
    bool stand = false;              // This node has to be elected to its own place.
    std::optional<CopySet> propose;  // All voters are to be asked to accept this set.
    bool changed = false;            // copies() is another value.
  };
  // Call it when anything has changed, and from time to time.
  Decision Advance(const ClusterView& view, const Situation& situation);
  // The same for a hosted replica, all of whose peers have safe writes.
  Decision Advance(const ShardMembers& members, const Situation& situation);

  const std::shared_ptr<const ShardCopies>& copies() const { return copies_; }
  // No safe write depends on a copy at that replica.
  bool LeftOut(const NodeId& replica) const;

 private:
  struct Copy {
    uint64_t number = 0;           // The ShardCopies by which the host waits for this copy.
    std::optional<uint64_t> from;  // The host waited for it before it came to this offset.
    bool caught_up = false;        // Has everything up to there.
    bool proposed = false;         // Is, or was, in a set that may have been accepted.
    struct Lag {
      uint64_t offset;
      Instant since;
    };
    std::optional<Lag> lag;  // A safe write waits for this copy.
    bool left_behind = false;
  };
  using Cause = CopiesChanged::Cause;
  using State = ShardCopies::State;

  // Voters hold a set of this shard that leaves copies out, as far as this node knows.
  bool HasSet(const Situation& situation) const;
  static bool AllHaveSafeWrites(const ClusterView& view);
  Decision Decide(const Situation& situation, bool all_agree);
  void Follow(const Situation& situation);
  void JudgeLag(const Situation& situation, const CopyId& id, Copy& copy, uint64_t confirmed);
  bool Exists(const Situation& situation, const CopyId& id) const;
  bool IsOnline(const CopyId& id) const;
  // Whether that copy and this node's own are in as many zones as a safe write needs.
  bool SpansZones(const Situation& situation, const CopyId& id) const;
  // The members that the next set should have, and why they differ from those of the last one.
  std::vector<CopyId> Wanted(const Situation& situation, Cause& cause) const;
  // How many of the nodes that `counts` accepts are guests of another such node.
  size_t CountDoubles(absl::FunctionRef<bool(const NodeId&)> counts) const;
  void Propose(std::vector<CopyId> members, Cause cause, Instant now);
  bool Commit(const Situation& situation);
  State Beginning(const Situation& situation);
  // `news`: what is worth an event.
  void Publish(const Situation& situation, State state, std::optional<Cause> news,
               Decision& decision);
  CopyId Own(const Situation& situation) const;

  const Options* options_;
  std::optional<Epoch> term_;  // Won since this process began, and since this node is a primary.
  SafeWritesBefore before_;
  bool tainted_slots_ = false;  // Until a set is agreed that is tainted, or open.
  uint64_t own_copy_ = 0;
  uint64_t last_version_ = 0, last_number_ = 0;
  absl::btree_map<CopyId, Copy> copies_by_id_;  // Of others: those that a safe write waits for.
  std::optional<CopySet> agreed_, proposed_;    // The second: while no majority has accepted it.
  Cause proposed_for_ = Cause::kElected;
  absl::btree_map<NodeId, uint64_t> accepted_by_;  // Voters, with whom they count.
  bool committed_ = false;                         // The record has `proposed_`.
  bool outvoted_ = false;                          // A voter has voted in a later election.
  std::optional<Instant> begins_at_;               // Since then clients wait for the first set.
  Instant next_request_ = Instant::InfinitePast();
  // How far the data here had come a while ago, and since.
  uint64_t offset_before_ = 0, offset_ = 0;
  Instant sampled_at_ = Instant::InfinitePast();
  const ShardMembers* members_ = nullptr;  // During Advance().
  // Of the last view, and what it has said.
  std::optional<uint64_t> view_version_;
  ShardMembers viewed_;
  std::optional<bool> all_agree_;  // See AllHaveSafeWrites().
  bool switched_on_ = false;       // As found last.
  std::shared_ptr<const ShardCopies> copies_ = std::make_shared<ShardCopies>();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_ENGINE_SHARD_COPY_SETS_H_
