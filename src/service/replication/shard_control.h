// What a replica may ask of the HostedShard that gives it its part.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_

#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/replication_status.h"
#include "controller/failover/progress_watch.h"
#include "service/replication/assignment.h"

namespace clusterkit {

class ShardControl {
 public:
  virtual ~ShardControl() = default;

  // Any other call may replace the value, so a caller that makes one keeps a copy of the pointer.
  virtual const std::shared_ptr<const ShardAssignment>& assignment() = 0;

  // See Node for these three.
  virtual void ReportReplication(const ReplicationStatus& status) = 0;
  // Without a value: Node::CancelStepDown.
  virtual void StepDown(const std::optional<std::vector<NodeId>>& successors) = 0;
  virtual void FinishImport(const SlotSet& slots) = 0;

  // A primary calls this at each tick. Returns what has long kept the primary from progress. Empty:
  // nobody else judges that.
  virtual std::optional<health::ProgressWatch::Obstacle> ReportWork(
      const health::ProgressWatch::Work& work) = 0;

  // What the bus knows of a replica's node.
  struct Contact {
    NodeId node;
    std::optional<absl::Duration> pong_age;
    int failure_reports = 0;
  };
  // It takes longer in a larger cluster.
  virtual std::vector<Contact> AskBus() const = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_
