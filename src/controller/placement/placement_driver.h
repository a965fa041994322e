// PlacementDriver is the controller's part that decides where hosted replicas are.

#ifndef CLUSTERKIT_CONTROLLER_PLACEMENT_PLACEMENT_DRIVER_H_
#define CLUSTERKIT_CONTROLLER_PLACEMENT_PLACEMENT_DRIVER_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "controller/failover/replica_reports.h"
#include "controller/node_health.h"
#include "controller/placement/plan.h"
#include "membership/part.h"
#include "metadata/absences.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// The loads of shards that the controller plans with.
//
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

class PlacementDriver : private Part {
 public:
  PlacementDriver(const Parts& parts, const MetadataStore& metadata, const Absences& absences,
                  NodeHealth& health)
      : Part(parts),
        rng_(parts.process.rng),
        metadata_(metadata),
        absences_(absences),
        health_(health) {}

  // Those of this node, or else of any node that takes replicas. Null: no such node is heard.
  const HostReport* Settings(HeardFrom reached) const;
  // Binds the shards of a bootstrap to the backup that the nodes name, hosted or not: see
  // ShardDescriptor::backup.
  void NoteBackup(Proposal& proposal) const;
  // `shards`: those that news may concern.
  void Advance(const HostReport& own, const std::vector<ShardId>& shards, HeardFrom heard,
               Proposal& proposal);
  // This node has become the controller.
  void Restart() { loads_ = {}; }

 private:
  void EvictLeavers(const std::vector<ShardId>& shards, HeardFrom heard, Proposal& proposal);
  void FollowPause(HeardFrom heard, Proposal& proposal);
  void AgreeOnCopies(const HostReport& own, HeardFrom heard, Proposal& proposal);
  // What the members say of their initial data, without repetitions.
  absl::btree_set<uint64_t> NamedBackups(const Content& content) const;
  void Found(const HostReport& own, HeardFrom heard, Proposal& proposal);
  void Place(const HostReport& own, HeardFrom heard, Proposal& proposal);
  // Whether placement must use the node although it is slow or isolated.
  bool IsNeeded(const NodeId& node, health::Condition condition, const Content& content,
                HeardFrom heard);
  std::vector<placement::Member> Nodes(const Content& content, HeardFrom heard);
  // Tells each line that was not among those of the last call.
  void Warn(absl::btree_set<std::string> lines);

  Rng& rng_;
  const MetadataStore& metadata_;
  const Absences& absences_;
  NodeHealth& health_;
  SettledLoads loads_;
  Instant placed_at_ = Instant::InfinitePast();
  absl::btree_set<std::string> warnings_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_PLACEMENT_PLACEMENT_DRIVER_H_
