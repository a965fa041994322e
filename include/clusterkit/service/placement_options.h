// Where a service keeps its copies and its primaries. The options are a plain value.

#ifndef CLUSTERKIT_SERVICE_PLACEMENT_OPTIONS_H_
#define CLUSTERKIT_SERVICE_PLACEMENT_OPTIONS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"

namespace clusterkit {

// For a service. See docs/placement.md.
struct PlacementOptions {
  static constexpr int kMaxShards = 512;

  // Into how many shards a bootstrap divides the slots, from 1 to kMaxShards. Fewer are made if the
  // shards would have more than 2,048 copies in all. Later, shards are split while there are fewer
  // than two for each node.
  int shards = 12;
  // This node's share of data and primaries, beside that of others. 1 to 10,000.
  int weight = 100;
  // The copies of a node that is away for so long are made anew elsewhere. Longer than zero, and in
  // effect at least Options::node_timeout. The controller goes by its own value.
  absl::Duration replace_after = absl::Minutes(5);
  // At most four copies are filled at a time, and each snapshot that this node sends gets a quarter
  // of this. 0: no limit.
  uint64_t bytes_per_second = uint64_t{256} << 20;
  // A copy is late for a write that it confirms so much later than three times what the other
  // copies took. Writes then stop waiting for its node, and a node that is late again and again is
  // set aside: see docs/placement.md. At least 1 ms; infinite for never. Each primary goes by its
  // own value.
  absl::Duration slow_after = absl::Milliseconds(25);
  // The zones whose nodes should be the primaries. Empty: all. Other nodes lead a shard only while
  // no node of these zones can. Give all nodes the same list, and each a zone.
  std::vector<std::string> primary_zones = {};
  // In so many zones a safe write must be: 1 or 2. With 2 this node needs a zone, and its shards
  // refuse safe requests while no copy in another zone follows. Each primary goes by its own value.
  int min_zones = 1;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_PLACEMENT_OPTIONS_H_
