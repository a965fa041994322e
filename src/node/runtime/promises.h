// Which parts of the saved state a node has promised to others.

#ifndef CLUSTERKIT_NODE_RUNTIME_PROMISES_H_
#define CLUSTERKIT_NODE_RUNTIME_PROMISES_H_

#include "clusterkit/state_store.h"

namespace clusterkit {

// Whether a restart from `saved` keeps all that a node in state `now` may have promised: epochs,
// votes, slots, its own role, and who votes. The rest returns with the heartbeats of the peers:
// health, addresses, names, and nodes that have no vote.
bool KeepsPromises(const PersistentState& saved, const PersistentState& now);

// All of `state` that KeepsPromises() looks at, with a digest for the metadata. Two of these
// compare as the states do, and take far less room in a large cluster.
PersistentState PromisesIn(const PersistentState& state);

}  // namespace clusterkit

#endif  // CLUSTERKIT_NODE_RUNTIME_PROMISES_H_
