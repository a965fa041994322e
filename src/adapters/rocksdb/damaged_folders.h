// The folders into which damaged databases are set aside.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_DAMAGED_FOLDERS_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_DAMAGED_FOLDERS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace clusterkit::rocks {

// An operator asks for a salvage with the first of these files. It becomes the second one if the
// folder has nothing more to give.
inline constexpr char kSalvageRequest[] = "/SALVAGE", kSalvageReceipt[] = "/SALVAGED";

// Returns the folder that holds the database of `path` now. A folder that cannot be renamed, such
// as the root of a volume, gets that folder inside of it.
absl::StatusOr<std::string> SetAside(const std::string& path);
// Whether a process has ended amid SetAside. The database must not be opened before another call.
bool IsPartlySetAside(const std::string& path);

// The folders that were set aside from `path`.
std::vector<std::string> SetAsideFolders(const std::string& path);
// The absolute paths of those that have not been salvaged since.
std::vector<std::string> UnsalvagedFolders(const std::string& path);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_DAMAGED_FOLDERS_H_
