// Which copies of a shard must have a safe write, at its primary.

#ifndef CLUSTERKIT_METADATA_COPY_SETS_H_
#define CLUSTERKIT_METADATA_COPY_SETS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "membership/effects.h"
#include "view/members.h"

namespace clusterkit {

// What the winner of an election knows of the safe writes of its shard.
struct SafeWritesBefore {
  bool any = false;      // There were some: the metadata has a set of copies.
  bool tainted = false;  // Some may be lost; see CopySet.
};

// The metadata says which copies may be elected, and the primary acknowledges a safe write when all
// of these have it. The primary proposes each change, and until the change is committed, a safe
// write waits for the copies of both sets.
//
// A copy enters in this order: the host waits for the copy, too; the copy has everything up to that
// moment; the primary proposes a set with it. A copy leaves when it keeps a safe write waiting.
//
// A primary makes sets only in a term that it has won since its process began. What it proposed
// before a restart it does not know any more.
//
// Thread-compatible.
class CopySets {
 public:
  explicit CopySets(const Options& options) : options_(&options) {}  // Outlives this.

  // This node is a primary or a replica anew.
  void OnNewRole();
  // This node has won an election of its shard. `before`: what its voters knew.
  void OnElected(Epoch term, const SafeWritesBefore& before);
  // This node has won one since it is a primary, and since its process began.
  bool elected() const { return term_.has_value(); }
  // The metadata has this set now.
  void OnCommitted(const CopySet& set);
  // The set that waits for its commit, if any.
  const std::optional<CopySet>& proposed() const { return proposed_; }

  struct Situation {
    const ReplicationStatus& replication;  // As the host reported last.
    Epoch term;                            // The latest term of the shard.
    CopySet accepted;                      // The set that the metadata has.
    // Whether that replica is to be left out as soon as enough others are in sync.
    absl::FunctionRef<bool(const NodeId&)> leaving;
    bool leads;  // It is a primary with slots, and has their data.
    Instant now;
    bool hosted = false;  // The copy is a replica of a service.
    int min_zones = 1;    // See PlacementOptions.
  };
  struct Decision : Effects {
    bool stand = false;              // This node has to be elected to its own place.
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
  void Propose(std::vector<CopyId> members, Cause cause);
  bool Commit(const Situation& situation);
  State Beginning(const Situation& situation);
  // `news`: what is worth an event.
  void Publish(const Situation& situation, State state, std::optional<Cause> news,
               Decision& decision);
  CopyId Own(const Situation& situation) const;

  const Options* options_;
  std::optional<Epoch> term_;  // Won since this process began, and since this node is a primary.
  SafeWritesBefore before_;
  uint64_t own_copy_ = 0;
  uint64_t last_version_ = 0, last_number_ = 0;
  absl::btree_map<CopyId, Copy> copies_by_id_;  // Of others: those that a safe write waits for.
  std::optional<CopySet> agreed_, proposed_;    // The second: until its commit.
  Cause proposed_for_ = Cause::kElected;
  bool committed_ = false;            // The record has `proposed_`.
  std::optional<Instant> begins_at_;  // Since then clients wait for the first set.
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

#endif  // CLUSTERKIT_METADATA_COPY_SETS_H_
