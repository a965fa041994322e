// Claims of peers to slots: the greater config epoch wins. Spec: "Hash slots configuration
// propagation".

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_CLAIMS_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_CLAIMS_H_

#include <cstdint>
#include <optional>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "bare_node/own_shard.h"
#include "membership/part.h"

namespace clusterkit {

class Claims : private Part {
 public:
  explicit Claims(const BareParts& parts);

  void OnHeartbeat(const Header& header);
  void OnUpdate(const SlotUpdate& update);
  void SendUpdate(const NodeId& to, const NodeId& owner);
  void TellStaleReplica(const Header& header);
  void ResolveCollision(const Header& header);
  uint64_t DurableClaimOf(const NodeId& peer);
  // A command has bound slots to the peer, ahead of its claim.
  void OnBoundTo(const NodeId& owner);
  // Tells claimants that their claims are durable here. A claimant waits for a majority of voters.
  void OnSaved();
  bool MayChangeShard() const;
  void LeaveEmptyShard();
  void LeaveLostShard();

 private:
  // Slots have moved to the peer. Its claim is echoed once that change is durable, which is soon.
  void ConfirmSoon(const NodeId& owner);
  void NoteSavedClaim(const NodeId& peer);
  void ReplaceClaim(const NodeId& peer, const SlotSet& claim);
  void ApplyClaim(const SlotClaim& claim);
  bool MovesOn(const Header& other) const;

  OwnShard& shard_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  const BareNode& node_;
  OwnRole& role_;
  SlotTransfers& moves_;
  absl::btree_set<NodeId> claims_to_confirm_;  // Each is told when its claim is durable.
  std::optional<Instant> replaced_at_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_CLAIMS_H_
