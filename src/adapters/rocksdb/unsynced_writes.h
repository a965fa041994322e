// Whether a database that does not sync may have lost writes since it was last open.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_UNSYNCED_WRITES_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_UNSYNCED_WRITES_H_

#include <rocksdb/env.h>

#include <string>

namespace clusterkit::rocks {

// While a database has writes that only the kernel's cache may hold, its folder has the file
// UNSYNCED_WRITES, which names that cache. A process that crashes leaves the file behind, and the
// next one can tell by the name whether the cache has lasted.
enum class UnsyncedWrites { kNone, kCached, kMayBeLost };

UnsyncedWrites FindUnsyncedWrites(::rocksdb::Env& env, const std::string& folder);
// Makes the file, or removes it. Either is durable.
::rocksdb::Status NoteUnsyncedWrites(::rocksdb::Env& env, const std::string& folder, bool any);
// Makes the file name no cache, so that it is found as kMayBeLost from now on. That is durable.
::rocksdb::Status VoidUnsyncedWrites(::rocksdb::Env& env, const std::string& folder);

// Makes the names in a folder durable.
::rocksdb::Status SyncFolder(::rocksdb::Env& env, const std::string& folder);
// Makes the name of the folder itself durable, where that is needed and allowed.
::rocksdb::Status SyncNameOfFolder(::rocksdb::Env& env, const std::string& folder);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_UNSYNCED_WRITES_H_
