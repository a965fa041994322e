// What is done to a database before a store is made of it.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_OPENING_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_OPENING_H_

#include <memory>

#include "absl/status/statusor.h"
#include "adapters/rocksdb/folder.h"
#include "clusterkit/rocksdb/store.h"

namespace clusterkit::rocks {

// Opens the folder, checks each of its shards, takes those out of sync that may have lost writes,
// and salvages what an operator has asked for. RocksStore::Open has the errors.
absl::StatusOr<std::shared_ptr<Folder>> OpenForStores(const RocksOptions& options, Folder::Use use);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_OPENING_H_
