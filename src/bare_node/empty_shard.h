// A shard that has lost its last slot.

#ifndef CLUSTERKIT_BARE_NODE_EMPTY_SHARD_H_
#define CLUSTERKIT_BARE_NODE_EMPTY_SHARD_H_

#include <optional>

#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// The nodes of a shard that has lost its last slot follow the shard that took it. Some cannot do so
// at that moment: a replica whose copy counts for safe writes waits for the word of its primary. If
// the primary dies before it has said anything, nobody needs this shard any more, and its nodes
// have to find that out by themselves.
//
// Thread-compatible. Spec: "Replica migration".
class EmptyShard {
 public:
  // `heir` has taken the last slot, and this node stays for the moment.
  void OnLastSlotTaken(const NodeId& heir) { heir_ = Heir{heir, {}}; }

  bool left_behind() const { return heir_.has_value(); }
  // The primary that this node is to follow now. `expects_slots`: slots are on their way to this
  // shard. `claim_heard`: when a peer last said what it owns. Call it when anything has changed.
  std::optional<NodeId> Advance(
      const ClusterView& view, bool expects_slots,
      absl::FunctionRef<std::optional<Instant>(const NodeId&)> claim_heard, Instant now);

 private:
  struct Heir {
    NodeId id;
    std::optional<Instant> alone_since;  // This node has had no primary to wait for.
  };
  std::optional<Heir> heir_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_BARE_NODE_EMPTY_SHARD_H_
