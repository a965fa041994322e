// What a node of a service can tell an operator, as plain values. See Service::Report.

#ifndef CLUSTERKIT_SERVICE_REPORT_H_
#define CLUSTERKIT_SERVICE_REPORT_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "clusterkit/metrics.h"
#include "clusterkit/placement.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

struct ServiceReport {
  // Those that this node has answered since it started.
  struct Requests {
    CountBy<Outcome::Kind> outcomes;
    Histogram latency;  // From the call to its answer, of those that were done.
  };
  // A copy that is connected to the leader of its shard.
  struct Replica {
    NodeId node;
    uint64_t records = 0;  // Zero until it has all slots.
    int slots_copied = kSlotCount;
  };

  struct Shard {
    placement::Shard placed;
    bool tainted = false;  // See CopySet::tainted.

    // Only the node that leads the shard knows the rest.
    bool led_here = false;
    uint64_t records = 0;  // Since the shard began.
    std::vector<Replica> replicas;
    int slots_to_move = 0;   // To other shards.
    bool restoring = false;  // The shard does not have all of its InitialData yet.

    bool lost_here = false;  // The in-sync set names a copy at this node, whose data is gone.

    // Of the requests that were done here:
    uint64_t requests = 0;             // Since this node has opened its copy.
    absl::Duration waited;             // The sum of their latencies.
    uint64_t requests_per_second = 0;  // In the last five seconds, as is:
    absl::Duration mean_latency;

    // If this node has a complete copy of the shard: the slots that have left that copy, and
    // all slots that it has not received if a split made the shard.
    SlotSet absent_here;
  };

  Requests reads, writes;
  std::vector<Shard> shards;  // Of the whole cluster. Ascending by id.
  bool leaving = false;       // Node::Leave is under way.
  // What placement would go by if this node were the controller. `paused`: by this node, or the
  // cluster.
  placement::Policy policy;
  bool yields = false;  // See Service::YieldPrimaries.
  int copies = 0;       // That this node was told to keep.
  std::optional<StateMachines::Space> space;
  // By so much this node's wall clock is ahead of the time that it agrees on with its peers, or
  // behind. Zero: by less than 5 s.
  absl::Duration clock_error;
  // The nodes that are set aside, each with the longest time for which it has held a write up.
  std::map<NodeId, absl::Duration> slow_nodes;
  std::vector<std::string> damaged_folders;  // See StateMachines::DamagedFolders.
  size_t waiters = 0;  // Reads of clients that wait at this node for a change.
  // The nodes that are too far away for writes to wait for them. They are not in `slow_nodes`.
  std::vector<NodeId> far_nodes;
  bool standby = false;  // This node is outside PlacementOptions::primary_zones.
  // A sentence for each call of the state machine within which processes of the cluster have died
  // repeatedly, for 16 calls at most. See docs/service.md.
  std::vector<std::string> fatal_calls;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_REPORT_H_
