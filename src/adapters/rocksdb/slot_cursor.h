// The keys of one slot in their order, with the changes that the database does not have yet.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_SLOT_CURSOR_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_SLOT_CURSOR_H_

#include <array>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/status.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/pending_keys.h"
#include "clusterkit/slot.h"

namespace clusterkit::rocks {

// The newest first. Either may be null.
using PendingChanges = std::array<std::shared_ptr<PendingKeys>, 2>;

// Shows the slot as it was when the cursor was made. Thread-compatible.
class SlotCursor {
 public:
  // Begins at the key `from`. The database may or may not have some of `pending` already.
  SlotCursor(std::shared_ptr<const Database> database, SlotId slot, std::string_view from,
             const PendingChanges& pending);
  SlotCursor(const SlotCursor&) = delete;
  SlotCursor& operator=(const SlotCursor&) = delete;

  // False at the end of the slot, and after an error.
  bool Valid() const { return status().ok() && (newest_ != nullptr || HasStored()); }
  absl::Status status() const;
  // These REQUIRE: Valid(). The views last until Next().
  std::string_view key() const;
  std::string_view value() const;
  void Next();

 private:
  using Layer = PendingKeys::Cursor;

  bool HasStored() const { return stored_ != nullptr && stored_->at->Valid(); }
  std::string_view StoredKey() const;
  // Finds the next key that is not deleted.
  void Settle();
  // Moves all layers and the database past the present key.
  void Advance();

  const std::shared_ptr<const Database> database_;
  std::array<std::optional<Layer>, 2> layers_;  // The newest first.
  std::unique_ptr<Database::Range> stored_;     // Null if the slot was cleared.
  const Layer* newest_ = nullptr;  // It has the present key. Null: the database has it.
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_SLOT_CURSOR_H_
