// Landmarks tell two clusters of bare nodes apart when an operator introduces them to each other.

#ifndef CLUSTERKIT_SRC_ENGINE_MEMBERSHIP_LANDMARKS_H_
#define CLUSTERKIT_SRC_ENGINE_MEMBERSHIP_LANDMARKS_H_

#include <cstdint>
#include <vector>

#include "clusterkit/message.h"
#include "clusterkit/options.h"
#include "model/node_table.h"

namespace clusterkit {

// The ids of its shards identify a cluster: they are in each state file, and outlast restarts and
// failovers. One id for the cluster would not do, because tools give each node slots first and
// introduce the nodes afterwards.
//
// Returns Hello::landmarks. A node that cannot have served any slot yet has none.
std::vector<uint64_t> LandmarksOf(const NodeTable& table, const Options& options);

// Whether the sender's cluster has slots that this node's cluster has too, and no shard in common
// with it.
bool IsOfAnotherCluster(const Hello& hello, const NodeTable& table, const Options& options);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_ENGINE_MEMBERSHIP_LANDMARKS_H_
