// LeaseGrants is the voter's half of the lease, which keeps two primaries from serving one shard.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_LEASE_GRANTS_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_LEASE_GRANTS_H_

#include "absl/functional/function_ref.h"
#include "bare_node/own_shard.h"
#include "clusterkit/failover_coordinator.h"
#include "membership/part.h"

namespace clusterkit {

// Only this class writes PeerFacts::supported.
class LeaseGrants : private Part {
 public:
  explicit LeaseGrants(const BareParts& parts);

  // Notes that this node may have supported the lease of `node` just now, by a pong or by a vote.
  void Support(const NodeId& node) { table_.facts(node).supported = now_; }
  void SupportAll();
  bool Withholds(const KnownNode& node, const FailoverCoordinator& own);
  ShardServed ShardMayBeServedFor(const ShardId& shard, const NodeId& primary,
                                  absl::FunctionRef<SlotSet()> slots);

 private:
  bool PredecessorMayServe(const KnownNode& node);
  absl::Duration SupportLastsFor(const NodeId& primary);

  FailureDetector& detector_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_LEASE_GRANTS_H_
