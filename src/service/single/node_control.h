// A node as the control of its one shard.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_NODE_CONTROL_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_NODE_CONTROL_H_

#include <memory>
#include <optional>
#include <vector>

#include "clusterkit/node.h"
#include "service/replication/shard_control.h"

namespace clusterkit {

class NodeControl : public ShardControl {
 public:
  std::shared_ptr<const ClusterView> view() const override { return node_->view(); }
  void Refresh(std::shared_ptr<const ClusterView>& held) const override {
    if (held == nullptr || held->version() != node_->views().version()) held = node_->view();
  }
  void ReportReplication(const ReplicationStatus& status) override {
    node_->ReportReplication(status);
  }
  void ReportHostAlive() override { node_->ReportHostAlive(); }
  void ReportDataPresent(bool present) override { node_->ReportDataPresent(present); }
  void StepDown(const std::optional<std::vector<NodeId>>& successors) override {
    successors ? node_->StepDown(*successors) : node_->CancelStepDown();
  }
  CoreStatus Status() const override { return node_->Status(); }
  void BeginExport(const SlotSet& slots, const NodeId& to) override {
    node_->BeginExport(slots, to).IgnoreError();
  }
  void EndMigration(const SlotSet& slots) override { node_->EndMigration(slots).IgnoreError(); }
  void FinishImport(const SlotSet& slots) override { node_->FinishImport(slots).IgnoreError(); }
  void CompleteImport(const SlotSet& slots) override { node_->CompleteImport(slots).IgnoreError(); }

 protected:
  Node* node_ = nullptr;  // Set before any of the calls above.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_NODE_CONTROL_H_
