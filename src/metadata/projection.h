// Projection makes the node table follow the applied metadata.

#ifndef CLUSTERKIT_METADATA_PROJECTION_H_
#define CLUSTERKIT_METADATA_PROJECTION_H_

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "membership/part.h"
#include "metadata/participant.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

class Projection : private Part {
 public:
  // `index` follows the applied version.
  Projection(const Parts& parts, MetadataStore& metadata);

  void Apply(Participant& participant);
  // The table has been changed by other means, so the next Apply() looks at all members and shards.
  void Invalidate() { invalidated_ = true; }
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
  SlotsRebound BindSlots(const Changes& changes, const Participant& participant);
  void RemoveDeparted(const Changes& changes);

  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  Peers& peers_;
  OwnRole& role_;
  SeedDialer& seeds_;
  MetadataStore& metadata_;
  bool invalidated_ = true;
  std::shared_ptr<const Content> shown_;  // What the table shows. Null at first.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_PROJECTION_H_
