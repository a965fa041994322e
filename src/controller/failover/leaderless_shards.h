// When a hosted shard gets another primary, and which one.

#ifndef CLUSTERKIT_CONTROLLER_FAILOVER_LEADERLESS_SHARDS_H_
#define CLUSTERKIT_CONTROLLER_FAILOVER_LEADERLESS_SHARDS_H_

#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/options.h"
#include "controller/failover/replica_reports.h"
#include "health/back_offs.h"
#include "health/running_clock.h"

namespace clusterkit::metadata {

// The rule: a primary keeps its shard only while the controller hears that it makes progress, as
// ProgressWatch judges. The cause of a stall does not matter.
//
// A primary that is known to be unable is replaced at once. Any other has Options::StallTimeout(),
// twice as long for each primary that the shard has lately lost in this way, or that has stepped
// down. So a shard that no node can serve changes hands ever more slowly, and tries its copies in
// turn.
//
// Thread-compatible. Keeps at most one entry for each shard, and the last kMaxCopies primaries
// that the shard has lost within four node timeouts.
class LeaderlessShards {
 public:
  // Both arguments outlive this. A node that loses a shard here begins to back off.
  LeaderlessShards(const Options& options, health::BackOffs& back_offs)
      : options_(options), back_offs_(back_offs) {}

  struct Decision {
    std::optional<ElectRequest> elect;
    bool stalled = false;  // The primary is replaced although it would go on.
  };
  // Call it for each shard in shards(), and for each that news may concern. `failed`: the node of
  // the primary has.
  Decision Judge(const Content& content, const ShardDescriptor& shard, bool failed, HeardFrom heard,
                 Instant now);
  // This node has become the controller, and has not seen how long any shard has waited.
  void Restart() { vacant_.clear(); }
  void Tidy(const Content& content, Instant now);

  struct Leaderless {
    Epoch term;
    uint64_t set = 0;            // The version of the in-sync set.
    health::RunningClock clock;  // Also leaves out the time in which the controller commits.
    absl::Duration waited = {};
  };
  const absl::btree_map<ShardId, Leaderless>& shards() const { return vacant_; }

 private:
  struct Loss {
    NodeId node;
    Instant at;
  };

  Successor Choose(const Content& content, const ShardDescriptor& shard,
                   const std::vector<NodeId>& among, HeardFrom heard, Instant now) const;
  absl::Duration Timeout(const ShardDescriptor& shard) const;

  const Options& options_;
  health::BackOffs& back_offs_;
  absl::btree_map<ShardId, Leaderless> vacant_;
  absl::btree_map<ShardId, std::vector<Loss>> losses_;  // The latest first.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_FAILOVER_LEADERLESS_SHARDS_H_
