// Decides from which export each slot of a backup comes. See former_layout.h.

#ifndef CLUSTERKIT_SRC_SERVICE_MIGRATION_MERGE_H_
#define CLUSTERKIT_SRC_SERVICE_MIGRATION_MERGE_H_

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/slot.h"
#include "clusterkit/state_store.h"

namespace clusterkit::migration {

// What one node has exported.
struct NodeExport {
  std::string name;  // For messages.
  PersistentState state;
  std::string bookmark;  // Empty: the node has no complete copy.
  std::function<bool(SlotId)> has_data;
};

// Returns, for each export in their order, the slots that the backup takes from it. Other slots are
// empty. The backup then has each write that was acknowledged as safe:
//
// 1. The voters' states tell each shard's in-sync set, if enough of them are there.
// 2. Each copy in that set has all safe writes of the shard, and the furthest one is taken.
// 3. The ledgers of those copies tell which shard has a slot that was moving.
//
// FailedPrecondition: an export that is needed is missing, or the exports contradict each other.
// DataLoss: one is malformed. Each message names the cause and the way out.
absl::StatusOr<std::vector<SlotSet>> PlanMerge(std::span<const NodeExport> exports);

}  // namespace clusterkit::migration

#endif  // CLUSTERKIT_SRC_SERVICE_MIGRATION_MERGE_H_
