// Which process runs a guest for which shard, and for how long. See model/guest.h.
//
// Each process decides for itself, by its own view. Nothing here bears on safety: a guest enters
// and leaves an in-sync set as any replica does, so a wrong decision costs a copy too many.

#ifndef CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_PLAN_H_
#define CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_PLAN_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "absl/time/time.h"
#include "base/pass_pace.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/copy_set.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

struct GuestPolicy {
  int copies = 2;      // That each shard is to have. At least `min_copies`.
  int min_copies = 2;  // That a safe write needs.
  absl::Duration node_timeout = absl::Seconds(15);
  absl::Duration replace_after = absl::Minutes(5);
};

// The processes that may run a guest for `shard`, the best first: by the copies that share their
// zone, and then their host. Among equals a shard turns to the shard with the next id, so that the
// shards do not use up each other's processes.
std::vector<NodeId> RankHosts(const ClusterView& view, const ShardId& shard);

// Whether the shard of a guest does without it. `view` is the guest's, and `in_sync` its shard's.
bool IsSurplus(const ClusterView& view, const CopySet& in_sync, int copies);

// Keeps the time for which shards have been short of copies.
//
// No view tells which processes are able to run a guest. So they take turns in the order of
// RankHosts(), until a guest has come.
class GuestPlan {
 public:
  struct Decision {
    std::optional<ShardId> host;  // This process is to start a guest for that shard.
    // All turns have passed, and the shard that this node leads still has only so many copies.
    std::optional<int> unmended;
  };
  // Call it regularly, and only while this node reaches a majority of the voters.
  Decision Advance(const ClusterView& view, const GuestPolicy& policy, Instant now);
  // What a node saw while it was cut off says nothing about the others.
  void Reset() { *this = GuestPlan(); }

  static absl::Duration TurnLength(const GuestPolicy& policy);

 private:
  struct Shortage {
    std::set<NodeId> processes = {};  // With a living copy.
    std::set<NodeId> ordinary = {};   // Those of them whose copy is no guest.
    Instant changed, since;
    std::optional<Instant> unwritable_since = std::nullopt;
  };
  void Look(const ClusterView& view, const GuestPolicy& policy, Instant now);

  PassPace pace_;
  std::map<ShardId, Shortage> shortages_;
  std::optional<uint64_t> version_;  // Of the last view that showed no shortage.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_SINGLE_GUEST_PLAN_H_
