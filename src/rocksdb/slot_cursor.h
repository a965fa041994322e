// The keys of one slot in their order, with the changes that the database does not have yet.

#ifndef CLUSTERKIT_SRC_ROCKSDB_SLOT_CURSOR_H_
#define CLUSTERKIT_SRC_ROCKSDB_SLOT_CURSOR_H_

#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "clusterkit/slot.h"
#include "rocksdb/changes.h"
#include "rocksdb/database.h"

namespace clusterkit::rocks {

// Shows the slot as it was when the cursor was made. Thread-compatible.
class SlotCursor {
 public:
  // Begins at the key `from`. The database may or may not have some of `pending` already.
  SlotCursor(std::shared_ptr<const Database> database, SlotId slot, std::string_view from,
             SlotChanges pending);
  SlotCursor(const SlotCursor&) = delete;
  SlotCursor& operator=(const SlotCursor&) = delete;

  // False at the end of the slot, and after an error.
  bool Valid() const { return status().ok() && (HasPending() || HasStored()); }
  absl::Status status() const;
  // These REQUIRE: Valid(). The views last until Next().
  std::string_view key() const;
  std::string_view value() const;
  void Next();

 private:
  bool HasPending() const { return pending_at_ != pending_.keys.end(); }
  bool HasStored() const { return stored_ != nullptr && stored_->at->Valid(); }
  std::string_view StoredKey() const;
  // Whether the next key is a pending one, which hides a stored one of the same name.
  bool AtPending() const;
  void Advance();
  void SkipDeleted();

  const std::shared_ptr<const Database> database_;
  const SlotChanges pending_;
  decltype(SlotChanges::keys)::const_iterator pending_at_;
  std::unique_ptr<Database::Range> stored_;  // Null if the slot was cleared.
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_SLOT_CURSOR_H_
