// HealthMonitor applies the failure detector's conclusions, and reports them to peers.

#ifndef CLUSTERKIT_MEMBERSHIP_HEALTH_MONITOR_H_
#define CLUSTERKIT_MEMBERSHIP_HEALTH_MONITOR_H_

#include <memory>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "membership/part.h"

namespace clusterkit {

class HealthMonitor : private Part {
 public:
  explicit HealthMonitor(const Parts& parts);

  // Has the health of `node` evaluated at the end of the input.
  void Touch(const NodeId& node) { touched_.insert(node); }
  void Untrack(const NodeId& node);
  void OnSuspicion(const Header& header, const SuspicionReport& report);
  void OnGossip(const NodeId& from, const std::vector<GossipEntry>& entries);
  void OnAnsweredElsewhere(const NodeId& subject, Instant when);
  void OnFailNotice(const FailNotice& notice);
  // A voter's bulletin gives the health of a far peer, or says that a near one has failed.
  void OnTold(const NodeId& subject, Health health, const NodeId& voter);
  // A majority of the voters, this one among them, has found `subject` silent.
  void OnFoundSilent(const NodeId& subject, std::vector<NodeId> voters);
  void EvaluateTouched();
  void FlushReports();
  bool idle() const { return touched_.empty() && reports_.empty(); }

 private:
  bool FailFallsBack();
  bool MayReadOldReports();
  void Fail(const NodeId& subject, std::vector<NodeId> reporters, HealthChanged::Cause cause);
  void ApplyHealth(const HealthChanged& change);
  void QueueReports(const NodeId& subject, bool suspected);
  void TraceHealth(const KnownNode& node, Health to, bool vote_open);

  FailureDetector& detector_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  const std::unique_ptr<Protocol>& protocol_;
  absl::btree_set<NodeId> touched_;
  absl::btree_map<NodeId, std::vector<SuspicionReport::Item>> reports_;  // By receiver.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_HEALTH_MONITOR_H_
