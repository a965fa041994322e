// Whether a node has heard enough to know what nobody owns.

#ifndef CLUSTERKIT_MEMBERSHIP_OWNERS_HEARD_H_
#define CLUSTERKIT_MEMBERSHIP_OWNERS_HEARD_H_

#include "clusterkit/cluster_view.h"
#include "clusterkit/time.h"
#include "membership/node_table.h"

namespace clusterkit {

// Whether each owner of slots has said after that moment which slots it owns. An owner that has
// failed need not, unless it has a replica that may take its slots.
bool HeardFromAllOwners(Instant after, const ClusterView& view, const NodeTable& table);

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_OWNERS_HEARD_H_
