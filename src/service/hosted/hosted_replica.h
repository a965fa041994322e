// The role of one hosted replica, and what the replica asks of the controller.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_REPLICA_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_REPLICA_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "clusterkit/service/placement_options.h"
#include "clusterkit/voter_sets.h"
#include "engine/health/lag_scores.h"
#include "engine/health/progress_watch.h"
#include "engine/hosted/hosting.h"
#include "engine/shard/copy_sets.h"
#include "service/replication/assignment.h"

namespace clusterkit::record {

// Decides what a Node decides for a process with one shard: the in-sync set, and handovers.
//
// Thread-compatible. Call Advance() after the inputs, and from time to time.
class HostedReplica {
 public:
  using ProgressWatch = health::ProgressWatch;

  // The first three arguments outlive this. REQUIRES: the metadata in `view` has a replica of
  // `shard` at that node.
  HostedReplica(const Options& options, const PlacementOptions& placement,
                const std::optional<health::LagScores>& lags, const ShardId& shard,
                std::shared_ptr<const ClusterView> view);

  // REQUIRES: as above.
  void OnView(std::shared_ptr<const ClusterView> view);
  void OnReplication(const ReplicationStatus& status) { status_ = status; }
  // See Node::StepDown. Empty: Node::CancelStepDown.
  void OnStepDown(std::optional<std::vector<NodeId>> successors);
  void OnSize(uint64_t bytes);
  void OnLoad(std::optional<uint64_t> load) { report_.load = load; }
  // See ProgressWatch::Judge.
  ProgressWatch::Obstacle OnWork(const ProgressWatch::Work& work, Instant now);
  // See Node::FinishImport.
  void OnTaken(const SlotSet& slots);

  void Advance(Instant now);
  // No change of the role, the in-sync set or the slots is under way.
  bool IsSettled() const;

  const std::shared_ptr<const ShardAssignment>& assignment() const { return assignment_; }
  const Row& row() const { return *content().Find(shard_); }
  const ReplicaReport& report() const { return report_; }

 private:
  struct HandOver {
    NodeId to;
    Instant until;
    // Once given, the consent may reach the controller at any time, until the term is over.
    std::optional<ElectRequest> consent = {};
    bool failed = false;
  };

  const Hosting& hosting() const { return *view_->record()->hosting; }
  const Content& content() const { return *hosting().version->content; }
  bool leads() const { return row().primary == id_; }
  bool MissesData() const;
  void FollowRow();
  // The replicas for which writes should not wait.
  std::vector<NodeId> Exclusions(Instant now) const;
  void AdvanceHandOver(Instant now);
  void EndHandOver();
  void UpdateReport(bool stands);
  void UpdateAssignment();

  const Options& options_;
  const PlacementOptions& placement_;
  const std::optional<health::LagScores>& lags_;
  const ShardId shard_;
  const NodeId id_;
  std::shared_ptr<const ClusterView> view_;
  bool view_changed_ = true;
  ReplicationStatus status_;
  std::optional<std::vector<NodeId>> successors_;
  NodeId primary_;  // As `tenure_` knows it, with:
  Epoch term_;
  Tenure tenure_;
  std::vector<NodeId> silent_;  // See ProgressWatch::Work.
  CopySets sets_{options_};
  ProgressWatch progress_{options_};
  const VoterSets no_voters_;
  std::optional<HandOver> hand_over_;
  uint64_t pauses_ = 0;
  ReplicaReport report_;
  std::shared_ptr<const ShardAssignment> assignment_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_REPLICA_H_
