// Bookmarks for data that may lack what its copy has confirmed.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_DISOWNING_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_DISOWNING_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "service/storage/record.h"

namespace clusterkit::rocks {

enum class Loss {
  kLastWrites,  // The data is as it was at its bookmark.
  kAnyKeys,     // It has holes, so no other copy may take it for a state of the shard's log.
};

// An in-sync set names a copy by a number in its bookmark. With another number the copy counts as
// in sync only when it has caught up, and yet a recovery can go on from it. An empty bookmark would
// make the service delete the data, so that is the result only if `bookmark` is malformed.
// FailedPrecondition: a later release wrote the bookmark.
absl::StatusOr<std::string> Disowned(std::string_view bookmark, Loss loss);

// The last entry of the bookmark's copy. Empty: the copy has no entries, or lacks some slots.
std::optional<Position> EndOfWholeCopy(std::string_view bookmark);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_DISOWNING_H_
