// Everything this node knows of the others and of the slots, and the views made from it.

#ifndef CLUSTERKIT_MEMBERSHIP_NODE_TABLE_H_
#define CLUSTERKIT_MEMBERSHIP_NODE_TABLE_H_

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/message.h"
#include "clusterkit/slot_map.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "view/viewed_nodes.h"

namespace clusterkit {

// What peers can see of a node, and what they last said of themselves.
struct KnownNode {
  NodeId id;
  ShardId shard;
  Endpoint bus, client;
  Role role = Role::kPrimary;
  Voting voting = Voting::kWithSlots;
  std::optional<NodeId> primary;
  Health health = Health::kOnline;
  Epoch config_epoch;
  Epoch term;
  uint64_t voter_turn = 1;
  bool safe_writes = false;
  bool no_failover = false;
  int replica_priority = kUsualReplicaPriority;
  bool linked = false;
  // This node keeps no link to it, and shows what a voter tells of it. Set by NodeTable::SetFar().
  bool far = false;
  bool described = false;  // This process has learned its details, from itself or from a voter.
  NodeDetails details;  // As they travel, with the job's part: see job_details.h.
  uint64_t details_digest = 0;
  JobDetails job;

  // Returns whether the program's part has changed.
  bool SetDetails(NodeDetails to);
};

// What a peer said, kept apart from what follows from it. Does not appear in views.
struct PeerFacts {
  bool heard = false;            // Its header was seen since this node started.
  bool failed = false;           // This process concluded FAIL, rather than loading it.
  bool progress_unknown = true;  // Its host has not reported any progress.
  std::optional<Instant> met;    // When an operator last asked us to meet it.
  uint64_t incarnation = 0;
  // Other incarnations that have said hello while that one may run, and when they first did.
  absl::btree_map<uint64_t, Instant> newcomers;
  // When the last ping that it answered was sent.
  Instant answered_ping_of = Instant::InfinitePast();
  uint64_t ignored = 0;  // The last incarnation that was reported to have an old state file.
  uint64_t facts_version = 0;
  Progress progress;
  bool data_missing = false;
  bool abstaining = false;
  uint64_t voters_digest = 0;
  Role role = Role::kReplica;  // By its own word. What others tell of it may be newer.
  bool claims_slots = false;   // As a primary.
  bool leaves_shard = false;   // A replica of ours that wants its copy to be left out.
  // When we, or the voter whose place we took, may have supported its lease for the last time. By a
  // vote, too: it supports the lease that it wins.
  Instant supported = Instant::InfinitePast();
  // Its last full claim. A heartbeat that carries only the digest of it repeats it.
  std::optional<SlotSet> claim;
  uint64_t claim_digest = 0;
  std::optional<Instant> claim_heard;  // When it last said so.
  uint64_t claim_saved_by = 0;  // Number of the save with what that claim has changed here.
  // The last claim before it that is on the disk, and one that is on its way there.
  uint64_t claim_on_disk = 0;
  struct {
    uint64_t digest = 0;
    uint64_t saved_by = 0;  // Zero: there is none.
  } claim_to_disk;
  // The claim had no effect at this generation of the table, and need not be applied again.
  uint64_t settled_generation = 0;
  Epoch settled_epoch;
  std::optional<NodeId> newer_owner;  // Of a slot in that claim, as found at that generation.
  std::optional<NodeId> stranger;     // Who answered at its address, the last time.
  uint64_t known_claim_digest = 0;    // Of our claim, as it last said to hold it.
  // Our primary's: we go on with them should we be promoted.
  OpenSlots open_slots;
};

class NodeTable {
 public:
  // `edits`: those of a table that this one replaces.
  explicit NodeTable(KnownNode self, uint64_t edits = 0);

  const NodeId& self_id() const { return self_; }
  const KnownNode& self() const { return self_entry_->node; }
  const KnownNode* Find(const NodeId& id) const;
  // REQUIRES: known.
  PeerFacts& facts(const NodeId& id);
  const PeerFacts& facts(const NodeId& id) const;
  bool HasFacts(const NodeId& id) const { return At(id).facts != nullptr; }
  void ForEach(absl::FunctionRef<void(const KnownNode&)> visit) const;  // Ascending.
  std::vector<NodeId> Ids() const;
  std::vector<NodeId> Peers() const;  // Without this node.
  std::vector<NodeId> Near() const;   // The peers that are not far.
  size_t near_count() const { return near_.size(); }
  // The near peers that are not online, or to which our link is down.
  const absl::btree_set<NodeId>& troubled() const { return troubled_; }
  size_t size() const { return nodes_.size(); }

  void Add(KnownNode node);
  // Also unbinds its slots.
  void Remove(const NodeId& id);
  // The record for changing. REQUIRES: known. `config`: epoch, role or primary change, which can
  // change the effect of claims.
  KnownNode& Edit(const NodeId& id, bool config = false);
  void SetFar(const NodeId& id, bool far);  // REQUIRES: a known peer.
  // Counts the additions, edits and removals of nodes.
  uint64_t edits() const { return edits_; }
  // The nodes that those after the first `since` were about, ascending. Empty if they were so many
  // that a pass over the near peers costs less.
  std::optional<std::vector<NodeId>> EditedSince(uint64_t since) const;

  // These four know this node and the near peers, as the last view shows them. Ascending.
  std::vector<const NodeView*> NodesOf(const ShardId& shard) const;
  std::vector<const NodeView*> ReplicasOf(const NodeId& primary) const;
  const NodeView* PrimaryOf(const ShardId& shard) const;  // See ClusterView::PrimaryOf().
  // The shards in which several nodes own slots.
  const absl::btree_set<ShardId>& contested() const { return contested_; }

  // Whether the node no longer claims this slot of its own, by what it said under its present
  // epoch. False if it has said nothing since then.
  bool HasRenounced(const NodeId& id, SlotId slot) const;
  // The slots that the successor of this node takes: all but those that the node has renounced.
  SlotSet CarryOver(const NodeId& id) const;

  // Of two replicas with the same primary, whether `node` is to replace it rather than `than`: the
  // one with more data, then the one with the smaller priority. REQUIRES: both known.
  bool IsBetterSuccessor(const NodeId& node, const NodeId& than) const;

  const SlotMap& slots() const { return *slots_; }
  SlotMap& EditSlots();
  // For a change by which at most these slots lose their owners, and at most `to` gains slots.
  // Unlike after EditSlots(), the next view does not count the slots of all other nodes.
  SlotMap& EditSlots(const SlotSet& slots, const std::optional<NodeId>& to = std::nullopt);
  const SlotSet& OwnSlots() const;  // Of this node.
  bool OwnsSlots() const;           // Cheaper than a look at the set.
  uint64_t OwnDigest() const;       // Of those slots.
  Epoch ConfigEpochOf(const NodeId& id) const;
  // The config epoch of an owner of slots, for a comparison with that of a claimant. Of two
  // primaries of one shard the one of the later term leads it, whatever their config epochs are: a
  // primary that was replaced may raise its own by taking slots.
  Epoch EpochAgainst(const NodeId& owner, const NodeId& claimant) const;

  // Grows whenever the effect of a claim could have changed.
  uint64_t generation() const { return generation_; }
  // Something a view shows has changed since the last BuildView.
  bool view_outdated() const { return view_outdated_; }
  bool all_well() const { return troubled_.empty(); }

  // Unchanged nodes and an unchanged slot map are shared with the view built before.
  std::shared_ptr<const ClusterView> BuildView(uint64_t version, OwnSituation own);

 private:
  struct Entry {
    KnownNode node;
    std::unique_ptr<PeerFacts> facts;  // Made on demand: far nodes say nothing.
    bool outdated = false;             // Listed in `outdated_`.
  };

  Entry* Lookup(const NodeId& id) const;
  Entry& At(const NodeId& id) const;
  void Outdate(Entry& entry);
  void Show(const NodeId& id);
  void Index(const NodeView* was, const NodeView* is, bool far);
  void JudgeShard(const ShardId& shard);
  template <typename Key>
  std::vector<const NodeView*> Shown(const absl::btree_set<std::pair<Key, NodeId>>& index,
                                     const Key& key) const;
  std::shared_ptr<const ViewedNodes> ViewNodes(uint64_t version);
  // Which slots the node has claimed under its present epoch; null: it has said nothing since.
  const SlotSet* PresentClaim(const NodeId& id) const;

  NodeId self_;
  // References to entries stay valid while others come and go.
  absl::btree_map<NodeId, std::unique_ptr<Entry>> nodes_;
  const Entry* self_entry_;
  // By the last byte of the id. An input looks up the same few nodes again and again.
  mutable std::array<Entry*, 256> recent_ = {};
  std::shared_ptr<SlotMap> slots_ = std::make_shared<SlotMap>();
  bool slots_shared_ = false;  // With a view: copy before the next change.
  bool slots_changed_ = true;  // Since the last view, and of any node.
  bool view_outdated_ = true;
  std::vector<NodeId> outdated_;  // Added, edited or removed since the last view.
  SharedList<std::shared_ptr<const NodeView>> shown_;
  std::shared_ptr<const ViewedNodes> viewed_;
  absl::btree_set<NodeId> near_, troubled_, of_shard_;
  absl::btree_set<std::pair<ShardId, NodeId>> by_shard_;
  absl::btree_set<std::pair<NodeId, NodeId>> by_primary_;
  absl::btree_set<ShardId> contested_;
  size_t failed_owners_ = 0, online_voters_ = 0;
  bool other_voters_ = true;  // Since the last view.
  uint64_t edits_ = 0;
  std::deque<NodeId> last_edits_;
  uint64_t generation_ = 1;
  mutable SlotSet own_slots_;
  mutable bool owns_slots_ = false;
  mutable uint64_t own_digest_ = 0;
  mutable uint64_t own_slots_generation_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_NODE_TABLE_H_
