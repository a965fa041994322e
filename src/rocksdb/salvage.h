// Copies what a damaged database still has into the one that took its place.

#ifndef CLUSTERKIT_SRC_ROCKSDB_SALVAGE_H_
#define CLUSTERKIT_SRC_ROCKSDB_SALVAGE_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "rocksdb/folder.h"

namespace clusterkit::rocks {

// Salvages each folder that was set aside from `into`, and in which an operator has asked for that.
// Each shard comes from the folder in which its history goes furthest, and a shard of which `into`
// has a whole copy is left alone. What is salvaged is not in sync: see Disowned(). A folder stays
// among UnsalvagedFolders() if a part of it is unreadable, or ahead of what `into` has.
// `say` hears how it went, and an error is one of `into`. An interrupted salvage is done again at
// the next start.
absl::Status SalvageIfAsked(Folder& into, absl::FunctionRef<void(const absl::Status&)> say);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_SALVAGE_H_
