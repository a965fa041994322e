// One copy of a shard: its role, and what it asks of the controller.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARD_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARD_H_

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "engine/health/progress_watch.h"
#include "engine/hosted/hosting.h"
#include "engine/shard/copy_sets.h"
#include "service/hosted/joint_batches.h"
#include "service/hosted/leadership_transfer.h"
#include "service/hosted/shared_links.h"
#include "service/replication/shard_replica.h"

namespace clusterkit {

// Derives the assignment of its ShardReplica from the cluster metadata. For a primary it also
// decides on the in-sync set, and on handovers.
class HostedShard final : private ShardControl {
 public:
  // `process`, `links` and `batches` outlive this. `on_report` hears that report() has changed,
  // perhaps within any call. REQUIRES: the metadata in `view` has a replica of `shard` at this
  // node.
  HostedShard(ServiceContext& process, SharedLinks& links, JointBatches& batches,
              const ShardId& shard, std::shared_ptr<StateMachine> machine,
              std::shared_ptr<const ClusterView> view, std::function<void()> on_report);

  absl::Status Start();
  // REQUIRES: as above.
  void OnView(std::shared_ptr<const ClusterView> view);
  // Call it once a second.
  void Measure();
  // Call it at each tick. See ShardReplica::MaySleep.
  bool MaySleep() { return replica_.MaySleep() && IsSettled(); }

  ShardReplica& replica() { return replica_; }
  const record::ReplicaReport& report() const { return report_; }
  void AddTrafficTo(ServiceReport::Shard& shard) const;
  // See ServiceReport::Shard::absent_here.
  SlotSet AbsentSlots();

 private:
  const std::shared_ptr<const ShardAssignment>& assignment() override { return assignment_; }
  void ReportReplication(const ReplicationStatus& status) override;
  void StepDown(const std::optional<std::vector<NodeId>>& successors) override;
  std::optional<health::ProgressWatch::Obstacle> ReportWork(
      const health::ProgressWatch::Work& work) override;
  std::vector<Contact> AskBus() const override;
  void FinishImport(const SlotSet& slots) override;

  const record::Hosting& hosting() const { return *view_->record()->hosting; }
  const record::Content& content() const { return *hosting().version->content; }
  const record::Row& row() const { return *content().Find(shard_); }
  bool leads() const { return row().primary == id_; }
  Service::Ports PortsFor(ServiceContext& process, JointBatches& batches);
  // Decides anew, and tells the replica and the node what has changed.
  void Advance();
  void PlanSplit();

  // hosted_shard_assignment.cc. These functions call neither the replica nor the node.
  void Decide(Instant now);
  void FollowRow();
  bool MissesData() const;
  // The replicas for which writes should not wait.
  std::vector<NodeId> Exclusions(Instant now) const;
  // No change of the role, the in-sync set or the slots is under way.
  bool IsSettled() const;
  void UpdateReport(bool stands);
  void UpdateAssignment();

  Node& node_;
  const Options& options_ = node_.options();
  const PlacementOptions& placement_;
  const ShardId shard_;
  const NodeId id_;  // Of the replica.
  const std::function<void()> on_report_;

  // The latest inputs from the node and the replica.
  std::shared_ptr<const ClusterView> view_;
  bool view_changed_ = true;
  ReplicationStatus status_;
  std::optional<std::vector<NodeId>> successors_;  // While the primary steps down.
  std::vector<NodeId> silent_;                     // See ProgressWatch::Work.

  // Derived state. `primary_` and `term_` are those of the row at the last decision.
  NodeId primary_;
  Epoch term_;
  Leadership leadership_;
  CopySets sets_{options_};
  health::ProgressWatch progress_{options_};
  LeadershipTransfer transfer_{options_};
  TrafficMeter meter_;
  record::ReplicaReport report_, told_;
  std::shared_ptr<const ShardAssignment> assignment_;

  const std::shared_ptr<StateMachine> machine_;
  SharedLinks::Port port_;
  ServiceContext context_;
  ShardReplica replica_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARD_H_
