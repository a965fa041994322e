// A node as the control of its one shard.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_NODE_CONTROL_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_NODE_CONTROL_H_

#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "clusterkit/node.h"
#include "service/replication/shard_control.h"

namespace clusterkit {

class NodeAssignment final : public ShardAssignment {
 public:
  // `before` may be null, and saves a look at all slots.
  explicit NodeAssignment(std::shared_ptr<const ClusterView> view, Leadership so_far = {},
                          const NodeAssignment* before = nullptr);

  Instant serve_until() const override { return view_->serve_until(); }
  Instant safe_until() const override { return view_->safe_until(); }
  Instant reads_until() const override { return view_->reads_until(); }
  std::optional<Primary> PrimaryOf(const ShardId& shard) const override;
  Census CensusOf(const ShardId& shard) const override;
  std::optional<std::set<ShardId>> LivingShards() const override;
  std::optional<ShardId> ShardOf(SlotId slot) const override;
  std::optional<Endpoint> ServerOf(SlotId slot) const override;
  std::optional<NodeId> PeerOf(SlotId slot) const override;

 private:
  const std::shared_ptr<const ClusterView> view_;
};

class NodeControl : public ShardControl {
 public:
  // Each event of the node, also before `node_` is set.
  void Follow(const Event& event);

  const std::shared_ptr<const ShardAssignment>& assignment() override;
  void ReportReplication(const ReplicationStatus& status) override {
    node_->ReportReplication(status);
  }
  void ReportHostAlive() override { node_->ReportHostAlive(); }
  void ReportDataPresent(bool present) override { node_->ReportDataPresent(present); }
  void StepDown(const std::optional<std::vector<NodeId>>& successors) override {
    successors ? node_->StepDown(*successors) : node_->CancelStepDown();
  }
  void BeginExport(const SlotSet& slots, const NodeId& to) override {
    node_->BeginExport(slots, to).IgnoreError();
  }
  void EndMigration(const SlotSet& slots) override { node_->EndMigration(slots).IgnoreError(); }
  void FinishImport(const SlotSet& slots) override { node_->FinishImport(slots).IgnoreError(); }
  void CompleteImport(const SlotSet& slots) override { node_->CompleteImport(slots).IgnoreError(); }
  BusReport AskBus() const override;

 protected:
  // Call it before any of the calls of ShardControl.
  void Attach(Node* node) {
    node_ = node;
    leadership_changed_ = true;
  }

  Node* node_ = nullptr;

 private:
  Leadership leadership_;
  bool leadership_changed_ = true;
  std::shared_ptr<const ShardAssignment> assignment_;  // A NodeAssignment.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_NODE_CONTROL_H_
