// What the controller decides for shards whose replicas are hosted: who succeeds a primary, and
// what placement makes of the metadata.

#ifndef CLUSTERKIT_CONTROLLER_FAILOVER_REPLICA_REPORTS_H_
#define CLUSTERKIT_CONTROLLER_FAILOVER_REPLICA_REPORTS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "controller/placement/plan.h"
#include "controller/proposal.h"
#include "health/condition.h"

namespace clusterkit::metadata {

// The latest report of a node that is online with its storage id in the metadata, or null.
using HeardFrom = absl::FunctionRef<const Report*(const NodeId& node)>;

// Null: the node is not heard, or has not opened that replica yet.
const ReplicaReport* ReportOf(const ReplicaId& replica, HeardFrom heard);

// What the controller has against a node that it hears. `backs_off`: see health::BackOffs.
health::Evidence EvidenceIn(const Report& report, const Content& content, bool backs_off);

struct Successor {
  std::optional<ElectRequest> best;  // Empty: no replica may lead.
  bool differs = false;              // That replica is known to have differed from its primary.
  bool final = true;                 // No candidate still receives entries.
};
// Chooses by SuccessorRank among the replicas that may be elected. If `among` is not empty, only
// those replicas count.
Successor ChooseSuccessor(const Content& content, const ShardDescriptor& shard,
                          const std::vector<NodeId>& among, HeardFrom heard);

// The hosted shards of the metadata, for placement. Replicas that are leaving are left out.
// With `far_counts`, a complete copy on a far node counts as in sync.
std::vector<placement::Shard> ShardsToPlace(const Content& content, HeardFrom heard,
                                            bool far_counts = false);

// Whether the node would keep a primary that it is given.
bool WantsPrimaries(const Report& report, const Content& content);

// What placement goes by at a controller with these options and this `replace_after`.
placement::Policy PolicyOf(const Options& options, absl::Duration replace_after,
                           const Content& content);

// Divides `slots` into at most `count` new shards, and places these on `nodes` as placement would
// in the end. Empty: no node has room.
absl::StatusOr<std::vector<Proposal::HostedShard>> FirstShards(const SlotSet& slots, size_t count,
                                                               std::vector<placement::Member> nodes,
                                                               const placement::Policy& policy,
                                                               Rng& rng);

// Notes a step in the metadata, where the replicas read what they have to do. Returns the step
// with the id that a new shard has got.
placement::Step Begin(placement::Step step, Proposal& proposal, Rng& rng);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_FAILOVER_REPLICA_REPORTS_H_
