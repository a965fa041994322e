// Voters derives the set of voters from slot ownership and gossip.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_VOTERS_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_VOTERS_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "bare_node/gossip/lease_quorum.h"
#include "bare_node/gossip/vote_ledger.h"
#include "bare_node/gossip/voter_admission.h"
#include "bare_node/own_shard.h"
#include "clusterkit/failover_coordinator.h"
#include "clusterkit/node_status.h"
#include "membership/part.h"

namespace clusterkit {

class LeaseGrants;

// Voters owns the engines that count voters.
class Voters : private Part {
 public:
  Voters(const BareParts& parts, LeaseGrants& grants, std::optional<VoteLedgerState> ledger);

  void Follow();
  void Count();
  // Whether Follow() has seen the present view.
  bool current() { return View().version() == followed_; }
  void OnAdmitted();
  // Makes this node a new voter in whichever cluster it meets next.
  void Reset(ResetMode mode);
  VoterSets& sets() { return sets_; }
  FailoverCoordinator& coordinator() { return coordinator_; }
  const FailoverCoordinator& coordinator() const { return coordinator_; }
  const VoteLedger& ledger() const { return coordinator_.ledger(); }
  LeaseQuorum& quorum() { return quorum_; }

 private:
  FailureDetector& detector_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  LeaseGrants& grants_;
  VoterSets sets_;
  FailoverCoordinator coordinator_;
  LeaseQuorum quorum_;
  uint64_t followed_ = 0;  // The version of a view.
  bool votes_ = false;     // This node is a voter.
  uint64_t counted_ = 0;   // The voters_version() of the view in `sets_`.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_VOTERS_H_
