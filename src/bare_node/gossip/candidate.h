// Candidate runs this node's elections: it carries out what FailoverCoordinator decides.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_CANDIDATE_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_CANDIDATE_H_

#include <optional>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "bare_node/gossip/voters.h"
#include "bare_node/handover.h"
#include "bare_node/own_shard.h"
#include "clusterkit/failover_coordinator.h"
#include "clusterkit/node_status.h"
#include "membership/part.h"

namespace clusterkit {

class Voters;
class LeaseGrants;

class Candidate : private Part {
 public:
  Candidate(const BareParts& parts, Voters& voters, LeaseGrants& grants);

  void Advance();
  uint64_t rounds() const { return rounds_; }  // Each round uses up an epoch.
  void AskLateVoter(const NodeId& voter);
  void OnVote(const Header& header, const FailoverAuthAck& ack);
  void OnRefusal(const Header& header, const FailoverAuthRefusal& refusal);
  absl::Status Failover(FailoverMode mode, const NodeId& primary);
  void OnHandover(Handover::Next next);
  // Ends a round that is under way.
  void Resign() { Carry(voters_.coordinator().Resign(View())); }

 private:
  void Carry(const std::vector<ElectionStep>& steps);
  void Apply(const ScheduleElection& step);
  void Apply(const ReportIneligible& step);
  void Apply(const StartElection& step);
  void Apply(const WithdrawElection& step);
  void Apply(const Promote& step);
  void TraceElection(const ClusterView& view, const std::vector<ElectionStep>& steps);

  Process& process_;
  OwnShard& shard_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  EffectRunner& effects_;
  OwnRole& role_;
  Voters& voters_;
  LeaseGrants& grants_;
  uint64_t rounds_ = 0;
  ShardId round_shard_;  // The shard of the last round, which this node may have left since.
  // These voters had no link to this node when the last election began.
  struct {
    FailoverAuthRequest request;
    std::optional<Instant> round;  // When the election began.
    absl::btree_set<NodeId> voters;
  } unasked_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_CANDIDATE_H_
