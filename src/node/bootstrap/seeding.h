// Which place a node takes that was started with seeds. Model: verification/founding.pml.
//
// New nodes that have listened in vain for a cluster pledge themselves to the set of living nodes
// that they know. When all of a large enough set agree, they forget the other nodes and share out
// the slots. Nothing is served yet, and a pledge may still change. The cluster exists when its
// metadata begins, for which each known node saves a seal that it gives to no other founding.

#ifndef CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEEDING_H_
#define CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEEDING_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "clusterkit/cluster_view.h"
#include "clusterkit/types.h"
#include "node/bootstrap/steps.h"

namespace clusterkit {

// What a node without a place tells the others, as the value of kSeekingKey.
struct SeedTag {
  int expect = 1;
  int copies = 1;
  uint64_t pledge = 0;            // Names a set of founders. Zero: none.
  std::optional<NodeId> follows;  // The primary that the node means to replicate.
  std::string host;               // Peers may spell it differently, and must sort founders alike.

  std::string ToText() const;
  // Empty: the node has no tag, or a malformed one.
  static std::optional<SeedTag> Of(const NodeView& node);
  friend bool operator==(const SeedTag&, const SeedTag&) = default;
};

// What the decision needs beside the view.
struct BootstrapState {
  SeedTag told;          // By this node, last.
  bool listens = false;  // A cluster may still answer at a seed, or dial this node.
  bool is_seed = false;  // One of the seeds is this node.
  bool patient = false;  // The cluster was found a moment ago, so some members have not spoken.
  std::span<const NodeId> forgotten = {};  // By this node, amid this founding.
};

struct ForgetNodes {
  std::vector<NodeId> nodes;
};
using SeedStep =
    std::variant<WaitForOthers, MeetNodes, ForgetNodes, TakeSlots, FollowPrimary, HasItsPlace>;

struct SeedDecision {
  SeedStep step;
  SeedTag tell;
};

// Whether this node knows of a cluster, with metadata or by the rules of release 0.1.
bool KnowsCluster(const ClusterView& view);

SeedDecision NextSeedStep(const BootstrapState& state, const ClusterView& view);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_BOOTSTRAP_SEEDING_H_
