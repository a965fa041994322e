// Failover: how a shard of a service gets another primary.
//
// The replicas of a service do not stand for election. Their nodes report each replica's position,
// and the controller chooses. Once a shard has an in-sync set, the controller takes only a copy of
// that set, because each of those has every write that was acknowledged as safe. The choice is a
// new version of the metadata, with a greater term for the shard. A planned handover ends in the
// same change, after the former primary has consented.
//
// LeaderlessShards says when a shard needs a primary, ChooseSuccessor() says which copy is best,
// and ShardFailover puts the result into the controller's proposal.

#ifndef CLUSTERKIT_CONTROLLER_FAILOVER_SHARD_FAILOVER_H_
#define CLUSTERKIT_CONTROLLER_FAILOVER_SHARD_FAILOVER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/container/btree_set.h"
#include "controller/failover/leaderless_shards.h"
#include "controller/failover/replica_reports.h"
#include "controller/failover/stalled_splits.h"
#include "controller/node_health.h"
#include "membership/part.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// Hosted replicas do not stand for election. Their nodes report them, and the controller chooses.
class ShardFailover : private Part {
 public:
  ShardFailover(const Parts& parts, const MetadataStore& metadata, NodeHealth& health)
      : Part(parts), metadata_(metadata), health_(health) {}

  void OnReport(const NodeId& node) { reported_.insert(node); }
  // The next Advance() looks at all shards.
  void LookAnew() {
    seen_ = nullptr;
    leaderless_.Restart();
  }
  bool AtRest() const { return leaderless_.shards().empty(); }
  // Grants what primaries ask for, and elects successors. Returns the shards that it has looked at.
  std::vector<ShardId> Advance(HeardFrom heard, Proposal& proposal);

 private:
  std::vector<ShardId> ShardsToLookAt(const Content& content);
  void ApplyRequests(const ShardId& shard, HeardFrom heard, Proposal& proposal);
  void FailOver(const ShardId& shard, HeardFrom heard, Proposal& proposal);
  void WatchSplit(const ShardId& source, HeardFrom heard, Proposal& proposal);
  void WatchHandOver(const ShardId& shard, HeardFrom heard, Proposal& proposal);

  const MetadataStore& metadata_;
  NodeHealth& health_;
  // The content and NodeTable::edits() at the last Advance(), and the nodes that have reported
  // since.
  std::shared_ptr<const Content> seen_;
  uint64_t edits_ = 0;
  absl::btree_set<NodeId> reported_;
  size_t next_row_ = 0;
  LeaderlessShards leaderless_{options_, health_.back_offs()};
  StalledSplits stalled_splits_{options_};
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_FAILOVER_SHARD_FAILOVER_H_
