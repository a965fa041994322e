// The options of RocksDB that a program may not choose.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_SAFE_OPTIONS_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_SAFE_OPTIONS_H_

#include <rocksdb/options.h>

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace clusterkit::rocks {

// Sets the options on which the store's promises rest, and returns the names of those that had
// another value. Stored data opens with either value. `sync`: see RocksOptions.
std::vector<std::string> SetSafeties(::rocksdb::Options& options, bool sync);

// InvalidArgument for an option that reorders or drops data, or stores it without checksums. The
// store cannot just set such an option back, because stored data may depend on it.
absl::Status CheckDataOptions(const ::rocksdb::Options& options);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_SAFE_OPTIONS_H_
