// Projection makes the node table, and this node's role, follow the applied metadata.

#ifndef CLUSTERKIT_METADATA_PROJECTION_H_
#define CLUSTERKIT_METADATA_PROJECTION_H_

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class Projection : private Part {
 public:
  // `index` follows the applied version.
  Projection(const Parts& parts, MetadataStore& metadata);

  struct Outcome {
    bool elected = false;  // This process has won an election.
    // The node that has taken the last slot of this node's shard.
    std::optional<NodeId> successor;
  };
  // What this node has asked for, as the cause of the events that follow.
  struct Asked {
    bool new_history;         // A rise of this primary's config epoch begins a new history.
    RoleChanged::Cause move;  // Of a change of shard.
  };
  Outcome Apply(const Asked& asked);
  // The table has been changed by other means, so the next Apply() looks at all members and shards.
  void Invalidate() { invalidated_ = true; }
  // Returns whether this member of a group has released slots since the last call.
  bool TakeReleases();
  // Removes a node that is no member.
  void Drop(const NodeId& node, std::optional<NodeId> told_by);

 private:
  // What differs between the table and the applied version.
  struct Changes {
    bool everything = false;
    std::vector<const Member*> members;  // Ascending, as the next.
    std::vector<const ShardDescriptor*> shards;
    std::vector<NodeId> gone;
    SlotSet freed;  // The slots that the changed shards had.
  };

  Changes FindChanges();
  void AddMembers(const Changes& changes);
  void PlacePeer(const Member& member);
  SlotSet Unreleased(const ShardDescriptor& own) const;
  SlotsRebound BindSlots(const Changes& changes);
  bool PlaceSelf(const Asked& asked);
  void Follow(const ShardDescriptor& shard, RoleChanged::Cause move);
  bool Lead(const ShardDescriptor& shard, bool new_history);
  void Promote(const ShardDescriptor& shard);
  void RemoveDeparted(const Changes& changes);

  Process& process_;
  OwnShard& shard_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  Peers& peers_;
  OwnRole& role_;
  SlotTransfers& moves_;
  SeedDialer& seeds_;
  MetadataStore& metadata_;
  bool invalidated_ = true;
  std::pair<Revocation, std::optional<Epoch>> hidden_;  // See OwnerReport::released_slots.
  std::shared_ptr<const Content> shown_;                // What the table shows. Null at first.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_PROJECTION_H_
