// Who tells a replica its role: the node itself, or HostedShards in a process with many shards.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_

#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/node.h"
#include "engine/hosted/progress_watch.h"

namespace clusterkit {

// See Node for each function.
class ShardControl {
 public:
  virtual ~ShardControl() = default;

  virtual std::shared_ptr<const ClusterView> view() const = 0;
  // Makes `held`, which may be null, that view. This is cheaper than view() if it is so already.
  virtual void Refresh(std::shared_ptr<const ClusterView>& held) const = 0;
  virtual void ReportReplication(const ReplicationStatus& status) = 0;
  virtual void ReportHostAlive() = 0;
  virtual void ReportDataPresent(bool present) = 0;
  // Without a value: Node::CancelStepDown.
  virtual void StepDown(const std::optional<std::vector<NodeId>>& successors) = 0;
  // Only a hosted primary calls this, at each tick. Returns what has long kept it from progress.
  virtual record::ProgressWatch::Obstacle ReportWork(const record::ProgressWatch::Work& /*work*/) {
    return record::ProgressWatch::Obstacle::kNone;
  }
  virtual CoreStatus Status() const = 0;
  virtual void BeginExport(const SlotSet& slots, const NodeId& to) = 0;
  virtual void EndMigration(const SlotSet& slots) = 0;
  virtual void FinishImport(const SlotSet& slots) = 0;
  virtual void CompleteImport(const SlotSet& slots) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_SHARD_CONTROL_H_
