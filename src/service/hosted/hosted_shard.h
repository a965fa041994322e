// One replica in a process with many shards: its state machine, its role, and its data plane.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARD_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARD_H_

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "service/hosted/hosted_replica.h"
#include "service/hosted/joint_batches.h"
#include "service/hosted/shared_links.h"
#include "service/replication/shard_service.h"

namespace clusterkit {

class HostedShard final : private ShardControl {
 public:
  // `process`, `links` and `batches` outlive this. `on_report` hears that report() has changed,
  // perhaps within any call. REQUIRES: the metadata in `view` has a replica of `shard` at this
  // node.
  HostedShard(ServiceContext& process, SharedLinks& links, JointBatches& batches,
              const ShardId& shard, std::shared_ptr<StateMachine> machine,
              const std::shared_ptr<const ClusterView>& view, std::function<void()> on_report);

  absl::Status Start();
  // REQUIRES: as above.
  void OnView(std::shared_ptr<const ClusterView> view);
  // Call it once a second.
  void Measure();
  // Call it at each tick. See ShardService::MaySleep.
  bool MaySleep() { return service_.MaySleep() && replica_.IsSettled(); }

  ShardService& service() { return service_; }
  const record::ReplicaReport& report() const { return replica_.report(); }
  void AddTrafficTo(ServiceReport::Shard& shard) const;

 private:
  Service::Ports PortsFor(ServiceContext& process, JointBatches& batches);
  void Advance();
  void PlanSplit();

  const std::shared_ptr<const ShardAssignment>& assignment() override {
    return replica_.assignment();
  }
  void ReportReplication(const ReplicationStatus& status) override;
  void StepDown(const std::optional<std::vector<NodeId>>& successors) override;
  std::optional<health::ProgressWatch::Obstacle> ReportWork(
      const health::ProgressWatch::Work& work) override {
    return replica_.OnWork(work, context_.Now());  // The tick's report of replication follows.
  }
  BusReport AskBus() const override;
  void FinishImport(const SlotSet& slots) override;

  Node& node_;
  const std::function<void()> on_report_;
  const std::shared_ptr<StateMachine> machine_;
  SharedLinks::Port port_;
  record::HostedReplica replica_;
  record::ReplicaReport told_;
  ServiceContext context_;
  ShardService service_;
  TrafficMeter meter_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_HOSTED_SHARD_H_
