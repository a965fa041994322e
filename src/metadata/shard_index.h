// Which nodes have a shard in common.

#ifndef CLUSTERKIT_METADATA_SHARD_INDEX_H_
#define CLUSTERKIT_METADATA_SHARD_INDEX_H_

#include <memory>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "metadata/content.h"

namespace clusterkit::metadata {

// Thread-compatible.
class ShardIndex {
 public:
  // Takes the time of the difference from the content before.
  void Follow(std::shared_ptr<const Content> content);

  const Content& content() const { return *content_; }
  const SlotSet& owned() const { return owned_; }  // By any shard.
  // The members of a shard, or the nodes of its replicas.
  std::vector<NodeId> NodesOf(const ShardId& shard) const;
  std::vector<ShardId> HostedBy(const NodeId& node) const;
  // The nodes of the shards of `node`, and of the shards to which those export slots. Ascending,
  // and with `node` if it is a member.
  std::vector<NodeId> Around(const NodeId& node) const;

 private:
  std::shared_ptr<const Content> content_ = std::make_shared<Content>();
  absl::btree_set<std::pair<ShardId, NodeId>> members_;
  absl::btree_set<std::pair<NodeId, ShardId>> hosted_;
  SlotSet owned_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_SHARD_INDEX_H_
