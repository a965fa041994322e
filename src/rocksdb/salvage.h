// Copies what a damaged database still has into the one that took its place.

#ifndef CLUSTERKIT_SRC_ROCKSDB_SALVAGE_H_
#define CLUSTERKIT_SRC_ROCKSDB_SALVAGE_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "rocksdb/folder.h"

namespace clusterkit::rocks {

// Salvages each folder that was set aside from `into`, and in which an operator has asked for that.
// A shard of which `into` has a whole copy is left alone. What is salvaged is not in sync: see
// Disowned(). `say` hears how it went, and an error is one of `into`. An interrupted salvage is
// done again at the next start.
absl::Status SalvageIfAsked(Folder& into, absl::FunctionRef<void(const absl::Status&)> say);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_SALVAGE_H_
