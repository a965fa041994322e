// Changes that are not in the database yet.

#ifndef CLUSTERKIT_SRC_ROCKSDB_CHANGES_H_
#define CLUSTERKIT_SRC_ROCKSDB_CHANGES_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "clusterkit/slot.h"

namespace clusterkit::rocks {

struct SlotChanges {
  bool cleared = false;  // All earlier keys of the slot are gone.
  // A key without a value is deleted.
  std::map<std::string, std::optional<std::string>, std::less<>> keys;
};

struct LogChanges {
  std::string entries;            // Each behind its length.
  uint64_t number = 0;            // Of the batch that they make.
  std::vector<uint64_t> trimmed;  // The numbers of earlier batches that are deleted.
};

// The two LogStores of a state machine.
enum LogKind : uint8_t { kRecordLog, kRequestLog, kLogKinds };

// What one sync writes, as a whole or not at all.
struct Changes {
  // Cursors share them, so they are copied before they change while a cursor is open.
  absl::btree_map<SlotId, std::shared_ptr<SlotChanges>> slots;
  std::string bookmark;
  std::array<LogChanges, kLogKinds> logs;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_CHANGES_H_
