// The part of a hosted replica, as its shard's row in the metadata has it.

#ifndef CLUSTERKIT_SRC_SERVICE_HOSTED_ROW_ASSIGNMENT_H_
#define CLUSTERKIT_SRC_SERVICE_HOSTED_ROW_ASSIGNMENT_H_

#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "engine/hosted/hosting.h"
#include "service/replication/assignment.h"

namespace clusterkit {

// Of other shards it knows those with which slots may move: the parent and the children. The caller
// sets `version`, `leadership` and `copies`.
class RowAssignment final : public ShardAssignment {
 public:
  // `view` is the node's. REQUIRES: its metadata has a replica of `shard` at that node.
  RowAssignment(std::shared_ptr<const ClusterView> view, const ShardId& shard, int min_copies,
                bool misses_data);

  Instant serve_until() const override { return lease->until(); }
  Instant safe_until() const override { return lease->safe_until(); }
  Instant reads_until() const override { return lease->reads_until(); }
  std::optional<Primary> PrimaryOf(const ShardId& shard) const override;
  Census CensusOf(const ShardId& shard) const override;
  std::optional<std::set<ShardId>> LivingShards() const override { return std::nullopt; }
  std::optional<ShardId> ShardOf(SlotId slot) const override;
  std::optional<Endpoint> ServerOf(SlotId slot) const override;
  std::optional<NodeId> PeerOf(SlotId slot) const override;

 private:
  const record::Content& content() const { return *view_->record()->hosting->version->content; }
  Replica ReplicaOf(const NodeId& id, const record::Row& row) const;
  const record::Row* RowWith(SlotId slot) const;

  std::shared_ptr<const ClusterView> view_;
  std::vector<const record::Row*> kin_;  // With this shard's row.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_HOSTED_ROW_ASSIGNMENT_H_
