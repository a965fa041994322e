// When the target of a stalled split hands its shard over, and to which replica.

#ifndef CLUSTERKIT_CONTROLLER_FAILOVER_STALLED_SPLITS_H_
#define CLUSTERKIT_CONTROLLER_FAILOVER_STALLED_SPLITS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/options.h"
#include "controller/failover/replica_reports.h"
#include "health/running_clock.h"

namespace clusterkit::metadata {

// A split needs a link between the primaries of its two shards, and the controller does not know
// which links work. So it tries the pairs in turn. LeaderlessShards gives each in-sync copy of the
// source a term. When all those terms have been in vain, the next copy of the target takes over,
// and the source's copies begin again.
//
// The target's primary still makes progress, so it hands over instead of being failed over.
//
// Thread-compatible. Keeps at most one entry for each running split.
class StalledSplits {
 public:
  explicit StalledSplits(const Options& options) : options_(options) {}  // Outlives this.

  // Returns the node to which the target of the split of `source` is to hand over now, if any.
  // Call it at each look of the controller, at least for the shards whose primaries are stalled.
  std::optional<NodeId> Judge(const Content& content, const ShardDescriptor& source,
                              HeardFrom heard, Instant now);
  void Tidy(const Content& content);

 private:
  // What the source has tried in one term of the target.
  struct Turn {
    Epoch target_term, source_term;
    size_t source_terms = 0;
    health::RunningClock clock{Instant(), health::kLongestLook};
    absl::Duration waited = {};
  };
  // What has been tried since the target last claimed a slot.
  struct Stall {
    int claimed = 0;
    Turn turn = {};
    uint64_t handovers = 0;
    std::vector<NodeId> tried = {};  // Nodes with a replica of the target.
  };

  static std::optional<NodeId> ChooseUntried(const Content& content, const ShardDescriptor& target,
                                             HeardFrom heard, std::vector<NodeId>& tried);

  const Options& options_;
  absl::btree_map<ShardId, Stall> stalls_;  // By target.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_FAILOVER_STALLED_SPLITS_H_
