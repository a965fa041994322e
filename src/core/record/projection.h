// Projection makes the node table, and this node's role, follow the applied record.

#ifndef CLUSTERKIT_CORE_RECORD_PROJECTION_H_
#define CLUSTERKIT_CORE_RECORD_PROJECTION_H_

#include <memory>
#include <optional>

#include "core/part.h"
#include "core/record/keeper.h"

namespace clusterkit::record {

class Projection : private Part {
 public:
  Projection(const Platform& platform, Keeper& keeper);

  struct Outcome {
    bool elected = false;  // This process has won an election.
    // The node that has taken the last slot of this node's shard.
    std::optional<NodeId> heir;
  };
  // What this node has asked for, as the cause of the events that follow.
  struct Asked {
    bool new_history;         // A rise of this primary's config epoch begins a new history.
    RoleChanged::Cause move;  // Of a change of shard.
  };
  Outcome Apply(const Asked& asked);
  // Removes a node that is no member.
  void Drop(const NodeId& node, std::optional<NodeId> told_by);

 private:
  void AddMembers();
  void PlacePeer(const Member& member);
  SlotsRebound BindSlots();
  bool PlaceSelf(const Asked& asked);
  void Follow(const Row& row, RoleChanged::Cause move);
  bool Lead(const Row& row, bool new_history);
  void Promote(const Row& row);
  void RemoveDeparted();

  Process& process_;
  OwnShard& shard_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  Peers& peers_;
  OwnRole& role_;
  SlotTransfers& moves_;
  Keeper& keeper_;
  std::shared_ptr<const Content> shown_;  // What the table shows. Null at first.
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_PROJECTION_H_
