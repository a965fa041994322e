// One copy of a shard: its role, and what it asks of the controller.

#ifndef CLUSTERKIT_SERVICE_SHARDS_HOSTED_SHARD_H_
#define CLUSTERKIT_SERVICE_SHARDS_HOSTED_SHARD_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/options.h"
#include "clusterkit/replication_status.h"
#include "controller/failover/progress_watch.h"
#include "metadata/copy_sets.h"
#include "metadata/hosting.h"
#include "service/replication/shard_replica.h"
#include "service/shards/joint_batches.h"
#include "service/shards/shared_links.h"

namespace clusterkit {

// How a hosted primary hands its shard over to the successor that the controller has named.
//
// Writes pause until the successor has all of them, and all are answered. The primary then consents
// to the successor's election. If that takes long, the attempt fails, and the primary asks to be
// re-elected. The new term makes the consent void.
//
// Thread-compatible.
class LeadershipTransfer {
 public:
  struct Situation {
    const metadata::ShardDescriptor& shard;
    const ReplicationStatus& status;
    bool may_begin = false;  // This replica is the primary, and its in-sync set is ready.
    // The successor has not been heard for a stall timeout. An idle shard keeps a silent replica in
    // its in-sync set, so placement may choose that replica.
    bool successor_silent = false;
    Instant now;
  };

  explicit LeadershipTransfer(const Options& options) : options_(options) {}  // Outlives this.

  void Advance(const Situation& situation);
  void OnNewTerm() { attempt_.reset(); }

  bool under_way() const { return attempt_.has_value(); }
  bool failed() const { return attempt_ && attempt_->failed; }
  uint64_t pause() const { return attempt_ ? attempt_->pause : 0; }  // For Leadership::pause.
  std::optional<metadata::ElectRequest> consent() const {
    return attempt_ && !attempt_->failed ? attempt_->consent : std::nullopt;
  }

 private:
  struct Attempt {
    NodeId to;
    Instant until;
    uint64_t pause = 0;
    // Once given, the consent may reach the controller at any time, until the term is over.
    std::optional<metadata::ElectRequest> consent = {};
    bool failed = false;
  };

  const Options& options_;
  std::optional<Attempt> attempt_;
  uint64_t pauses_ = 0;
};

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
  const metadata::ReplicaReport& report() const { return report_; }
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

  const metadata::Hosting& hosting() const { return *view_->record()->hosting; }
  const metadata::Content& content() const { return *hosting().version->content; }
  const metadata::ShardDescriptor& shard() const { return *content().Find(shard_); }
  bool leads() const { return shard().primary == self_; }
  Service::Ports PortsFor(ServiceContext& process, JointBatches& batches);
  // Decides anew, and tells the replica and the node what has changed.
  void Advance();
  void PlanSplit();

  // These functions derive the assignment and the report. They change neither replica nor node.
  void Decide(Instant now);
  void FollowShard();
  bool CannotLead() const;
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
  const NodeId self_;
  const std::function<void()> on_report_;

  // The latest inputs from the node and the replica.
  std::shared_ptr<const ClusterView> view_;
  bool view_changed_ = true;
  ReplicationStatus status_;
  std::optional<std::vector<NodeId>> successors_;  // While the primary steps down.
  std::vector<NodeId> silent_;                     // See ProgressWatch::Work.

  // Derived state. `primary_` and `term_` are those of the shard at the last decision.
  NodeId primary_;
  Epoch term_;
  Leadership leadership_;
  CopySets sets_{options_};
  health::ProgressWatch progress_{options_};
  LeadershipTransfer transfer_{options_};
  TrafficMeter meter_;
  metadata::ReplicaReport report_, told_;
  std::shared_ptr<const ShardAssignment> assignment_;

  const std::shared_ptr<StateMachine> machine_;
  SharedLinks::Port port_;
  ServiceContext context_;
  ShardReplica replica_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SHARDS_HOSTED_SHARD_H_
