// The first content of metadata, from a cluster that has run by gossip.

#ifndef CLUSTERKIT_BARE_NODE_GOSSIP_SWITCH_H_
#define CLUSTERKIT_BARE_NODE_GOSSIP_SWITCH_H_

#include <cstdint>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "clusterkit/cluster_view.h"
#include "metadata/control_message.h"

namespace clusterkit::metadata {

// Model: verification/switch.pml.

// Names the voters, and the owners of slots with their terms. Never zero.
uint64_t DigestOfConfiguration(const ClusterView& view);

// The version that asks all nodes to seal. `takes_part` is false for the nodes that are left out.
// Null: the others are no majority of the voters, or a shard has no clear primary.
VersionPtr FirstVersion(const ClusterView& view, const Ballot& ballot,
                        absl::FunctionRef<bool(const NodeId&)> takes_part);

// Whether the node of `view` is what the first version says.
bool AgreesWithSelf(const Content& first, const ClusterView& view);

// The content that comes into force. `seals` has the answers of all nodes that take part, and
// `old_voters` is the number of voters by gossip, with those that are left out.
Content InForce(Content first, const absl::btree_map<NodeId, Seal>& seals, size_t old_voters);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_BARE_NODE_GOSSIP_SWITCH_H_
