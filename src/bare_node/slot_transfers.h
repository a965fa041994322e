// SlotTransfers keeps the migration state of slots, and drives automatic moves between shards.

#ifndef CLUSTERKIT_BARE_NODE_SLOT_TRANSFERS_H_
#define CLUSTERKIT_BARE_NODE_SLOT_TRANSFERS_H_

#include "absl/status/status.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_mover.h"
#include "membership/part.h"

namespace clusterkit {

// The Protocol changes the owner of a slot. Spec: "Cluster live reconfiguration".
class SlotTransfers : private Part {
 public:
  explicit SlotTransfers(const BareParts& parts);

  absl::Status BeginExport(const SlotSet& slots, const NodeId& to);
  absl::Status BeginImport(const SlotSet& slots, const NodeId& from);
  absl::Status EndMigration(const SlotSet& slots);
  absl::Status Move(const SlotSet& slots, const NodeId& to);
  absl::Status Cancel();
  // Whether Node::BindSlots may name this owner.
  absl::Status CheckNewOwner(const NodeId& owner) const;
  // `confirmed`: a majority of the voters has lately confirmed this primary.
  void Advance(bool confirmed);
  void OnAnswer(const Header& header, const SlotMoveAnswer& answer);
  void OnLeftShard(const NodeId& peer, const ShardId& shard);
  void OnLost(const SlotSet& lost);

 private:
  void CarryOut(SlotMover::Decision decision);

  OwnShard& shard_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  OwnRole& role_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_SLOT_TRANSFERS_H_
