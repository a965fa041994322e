// MoveCommands handles the commands, messages and effects of slot moves.

#ifndef CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_COMMANDS_H_
#define CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_COMMANDS_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "service/replication/peer_links.h"
#include "service/replication/shard_replica.h"

namespace clusterkit {

// SlotMoves, a part of the leader, decides. This class connects it with the links and the node.
class MoveCommands {
 public:
  // All arguments must outlive this object.
  MoveCommands(ServiceContext& context, PeerLinks& links, ShardReplica& shard)
      : context_(context), links_(links), shard_(shard), copy_(shard.copy()) {}

  // See Service for these three.
  absl::Status MoveSlots(const SlotSet& slots, const NodeId& to);
  absl::Status CancelMove();
  absl::StatusOr<SlotSet> TakeBackSlots();
  // As MoveSlots, for those of the slots that are not on their way yet.
  absl::Status MoveRest(SlotSet slots, const ShardId& to);
  int CountSlotsToMove() const;
  bool has_plan() const { return !copy_.ledger().leaving().empty(); }

  // Returns false if this node has no use for the message. The caller then closes the link.
  bool OnMessage(LinkId link, const CopyMessage& message);
  void CarryOut();

 private:
  SlotMoves* moves() const {
    return shard_.leader() != nullptr ? &shard_.leader()->moves() : nullptr;
  }
  absl::Status CheckMayMove() const;
  absl::Status Plan(const SlotSet& slots, const ShardId& to);
  void OnOffer(LinkId link, const OfferMessage& offer);

  ServiceContext& context_;
  PeerLinks& links_;
  ShardReplica& shard_;
  ShardCopy& copy_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_COMMANDS_H_
