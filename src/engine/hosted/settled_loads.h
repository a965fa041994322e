// The loads of shards that the controller plans with.

#ifndef CLUSTERKIT_SRC_ENGINE_HOSTED_SETTLED_LOADS_H_
#define CLUSTERKIT_SRC_ENGINE_HOSTED_SETTLED_LOADS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "engine/placement/plan.h"

namespace clusterkit::record {

// The primaries measure in windows that are not aligned. When the load of all shards rises, the
// node that reports first would seem to be the only busy one, and lose its primaries. So changed
// loads count together, once the reports have stopped changing.
//
// Thread-compatible.
class SettledLoads {
 public:
  // More than a window of TrafficMeter and the second by which a measurement may be late.
  static constexpr absl::Duration kQuiet = absl::Seconds(7);
  // Among many shards, some load is always changing.
  static constexpr absl::Duration kLongestWait = absl::Seconds(30);

  // Replaces each reported load by the settled load. The first load of a shard counts at once.
  void Settle(std::vector<placement::Shard>& shards, Instant now) {
    // A new controller hears the nodes one after the other, and their loads are no changes.
    began_ = std::min(began_, now);
    if (now - began_ < kQuiet) return;
    const bool adopts =
        first_change_ && (now - last_change_ >= kQuiet || now - *first_change_ >= kLongestWait);
    if (adopts) first_change_.reset();
    absl::btree_map<ShardId, Load> loads;
    for (placement::Shard& shard : shards) {
      const auto known = loads_.find(shard.id);
      Load load = known != loads_.end() ? known->second : Load{shard.load, shard.load};
      if (adopts) load.settled = load.reported;
      if (std::exchange(load.reported, shard.load) != shard.load) {
        last_change_ = now;
        if (!first_change_) first_change_ = now;
      }
      shard.load = load.settled;
      loads.emplace(shard.id, load);
    }
    loads_ = std::move(loads);
  }

 private:
  struct Load {
    uint64_t reported, settled;
  };

  absl::btree_map<ShardId, Load> loads_;
  std::optional<Instant> first_change_;  // Empty: all reported loads are settled.
  Instant began_ = Instant::InfiniteFuture(), last_change_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_HOSTED_SETTLED_LOADS_H_
