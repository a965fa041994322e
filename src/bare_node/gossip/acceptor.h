// Acceptor gives this node's answers to vote requests.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_ACCEPTOR_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_ACCEPTOR_H_

#include "bare_node/own_shard.h"
#include "clusterkit/failover_coordinator.h"
#include "membership/links.h"
#include "membership/part.h"

namespace clusterkit {

class Voters;
class LeaseGrants;
class Claims;

class Acceptor : private Part {
 public:
  Acceptor(const BareParts& parts, Voters& voters, LeaseGrants& grants, Claims& claims);

  void OnVoteRequest(Link& link, const Header& header, const FailoverAuthRequest& request);
  void OnWithdraw(const Header& header, const FailoverAuthWithdraw& withdraw);

 private:
  void TraceVote(const NodeId& candidate, const ShardId& shard, const Progress& progress,
                 const FailoverAuthRequest& request, Epoch last_voted,
                 const VoteDecision& decision);

  OwnShard& shard_;
  FailureDetector& detector_;
  Outbox& outbox_;
  Voters& voters_;
  LeaseGrants& grants_;
  Claims& claims_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_ACCEPTOR_H_
