// Who gives a replica its part: a node with one shard, or the controller by way of HostedShard.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_

#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/replication_status.h"
#include "engine/health/progress_watch.h"
#include "service/replication/assignment.h"

namespace clusterkit {

class ShardControl {
 public:
  virtual ~ShardControl() = default;

  // Any other call may replace the value, so a caller that makes one keeps a copy of the pointer.
  virtual const std::shared_ptr<const ShardAssignment>& assignment() = 0;

  // See Node for these.
  virtual void ReportReplication(const ReplicationStatus& status) = 0;
  virtual void ReportHostAlive() {}
  virtual void ReportDataPresent(bool /*present*/) {}
  // Without a value: Node::CancelStepDown.
  virtual void StepDown(const std::optional<std::vector<NodeId>>& successors) = 0;
  virtual void FinishImport(const SlotSet& slots) = 0;
  // A controller exports the slots of a split itself, and only a recovery ends that.
  virtual void BeginExport(const SlotSet& /*slots*/, const NodeId& /*to*/) {}
  virtual void EndMigration(const SlotSet& /*slots*/) {}
  virtual void CompleteImport(const SlotSet& /*slots*/) {}

  // A primary calls this at each tick. Returns what has long kept the primary from progress. Empty:
  // nobody else judges that.
  virtual std::optional<health::ProgressWatch::Obstacle> ReportWork(
      const health::ProgressWatch::Work& /*work*/) {
    return std::nullopt;
  }

  // What the bus knows of the replicas. It takes longer in a larger cluster.
  struct BusReport {
    struct Contact {
      NodeId replica;
      bool synced = false;
      std::optional<absl::Duration> pong_age;
      int failure_reports = 0;
    };
    std::vector<Contact> contacts;
    bool voters_there = false;  // See CommitWatch::Situation.
  };
  virtual BusReport AskBus() const = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_
