// Succession is the controller's part that fails hosted primaries over, and hands them over.

#ifndef CLUSTERKIT_SRC_CORE_RECORD_SUCCESSION_H_
#define CLUSTERKIT_SRC_CORE_RECORD_SUCCESSION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/container/btree_set.h"
#include "core/part.h"
#include "core/record/metadata_store.h"
#include "core/record/node_health.h"
#include "engine/hosted/reports.h"
#include "engine/hosted/stalled_splits.h"
#include "engine/hosted/vacancies.h"

namespace clusterkit::record {

// Hosted replicas do not stand for election. Their nodes report them, and the controller chooses.
class Succession : private Part {
 public:
  Succession(const Platform& platform, const MetadataStore& metadata, NodeHealth& health)
      : Part(platform), metadata_(metadata), health_(health) {}

  void OnReport(const NodeId& node) { reported_.insert(node); }
  // The next Advance() looks at all shards.
  void LookAnew() {
    seen_ = nullptr;
    vacancies_.Restart();
  }
  bool AtRest() const { return vacancies_.shards().empty(); }
  // Grants what primaries ask for, and elects successors. Returns the shards that it has looked at.
  std::vector<ShardId> Advance(HeardFrom heard, Proposal& proposal);

 private:
  std::vector<ShardId> ShardsToLookAt(const Content& content);
  void Grant(const ShardId& shard, HeardFrom heard, Proposal& proposal);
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
  Vacancies vacancies_{options_, health_.back_offs()};
  StalledSplits stalled_splits_{options_};
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_RECORD_SUCCESSION_H_
