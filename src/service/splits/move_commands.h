// MoveCommands handles the commands, messages and effects of slot moves.

#ifndef CLUSTERKIT_SERVICE_SPLITS_MOVE_COMMANDS_H_
#define CLUSTERKIT_SERVICE_SPLITS_MOVE_COMMANDS_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "service/replication/peer_links.h"
#include "service/splits/slot_moves.h"
#include "service/storage/shard_copy.h"

namespace clusterkit {

class ShardReplica;

// SlotMoves, a part of the leader, decides. This class connects it with the links and the node.
class MoveCommands {
 public:
  // All arguments must outlive this object.
  MoveCommands(ServiceContext& context, PeerLinks& links, ShardReplica& shard, ShardCopy& copy)
      : context_(context), links_(links), shard_(shard), copy_(copy) {}

  // Plans the move of those slots that are not on their way yet. FailedPrecondition, also of the
  // next function: the replica does not lead, or the move cannot begin now.
  absl::Status MoveRest(SlotSet slots, const ShardId& to);
  // Slots that have not left stay.
  absl::Status CancelMove();
  int CountSlotsToMove() const;
  bool has_plan() const { return !copy_.ledger().leaving().empty(); }

  // Returns false if this node has no use for the message. The caller then closes the link.
  bool OnMessage(LinkId link, const CopyMessage& message);
  void CarryOut();

 private:
  SlotMoves* moves() const;  // Null: the replica does not lead.
  absl::Status CheckMayMove() const;
  absl::Status Plan(const SlotSet& slots, const ShardId& to);
  void OnOffer(LinkId link, const OfferMessage& offer);

  ServiceContext& context_;
  PeerLinks& links_;
  ShardReplica& shard_;
  ShardCopy& copy_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SPLITS_MOVE_COMMANDS_H_
