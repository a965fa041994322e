// What a node forgets when an old state file replaces the one that it saved last.

#ifndef CLUSTERKIT_SRC_SIM_CHECKERS_RESTORED_FILE_H_
#define CLUSTERKIT_SRC_SIM_CHECKERS_RESTORED_FILE_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "clusterkit/slot.h"
#include "clusterkit/state_store.h"
#include "clusterkit/types.h"

namespace clusterkit::sim {

// A promise about one shard that a restored node no longer knows of.
struct LostPromise {
  ShardId shard;
  SlotSet slots;  // Of that shard, by either file.
  // The promise protected the writes under in-sync sets up to this term and version. A later set
  // needs a new majority, so it does not rest on the promise.
  Epoch term;
  uint64_t version = 0;
};

// Both files are of the same node. Empty if `restored` holds every promise of `last`.
std::vector<LostPromise> PromisesLost(const PersistentState& last, const PersistentState& restored);

// The elections, by shard and term, that the metadata in `last` holds and `restored` lacks. Empty
// if the identity of the disk tells the node that `restored` is a copy: it then casts no vote.
std::vector<std::pair<ShardId, Epoch>> ElectionsLost(const PersistentState& last,
                                                     const PersistentState& restored,
                                                     uint64_t disk_identity);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_CHECKERS_RESTORED_FILE_H_
