// Changed keys of a store that RocksDB may not have yet.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_PENDING_KEYS_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_PENDING_KEYS_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "clusterkit/slot.h"

namespace clusterkit::rocks {

// Each change has a sequence number. A key keeps an earlier value only for a cursor that was opened
// before the change, so a key that is overwritten again and again takes no further memory.
//
// Thread-compatible, together with its cursors.
class PendingKeys {
 public:
  using Value = std::optional<std::string>;  // Empty: the key is deleted.
  struct Version {
    uint64_t sequence = 0;  // Zero: the key has had no change.
    Value value;
  };
  struct Entry {
    std::string_view key() const { return std::string_view(stored_key).substr(2); }

    std::string stored_key;  // See Database::Key.
    Version newest = {};
    std::vector<Version> older = {};  // The oldest first.
  };
  struct Former {
    Entry* entry;
    Version version;
  };

  // Walks over the changes of one slot, as they were when the cursor was opened.
  class Cursor {
   public:
    Cursor(std::shared_ptr<PendingKeys> keys, SlotId slot, std::string_view from);
    Cursor(const Cursor&) = delete;
    Cursor& operator=(const Cursor&) = delete;
    ~Cursor();

    bool cleared() const { return cleared_at_ != 0; }
    bool Valid() const { return entry_ != nullptr; }
    // These REQUIRE: Valid(). A key lasts as long as the cursor, and a value until Next().
    std::string_view key() const { return entry_->key(); }
    const Value& value() const { return value_; }
    void Next() { Seek(key()); }

   private:
    void Seek(std::string_view from);

    const std::shared_ptr<PendingKeys> keys_;
    const SlotId slot_;
    const uint64_t sequence_, cleared_at_;
    const Entry* entry_ = nullptr;
    Value value_;  // A copy, because the key may change while its visitor runs.
  };

  bool empty() const { return entries_.empty() && cleared_at_.empty(); }
  // Null: nothing here concerns the key.
  const Value* Find(SlotId slot, std::string_view key) const;
  Former Set(SlotId slot, std::string_view key, Value value);
  // Takes the last Set() back. REQUIRES: nothing was taken since, and no later cursor is open.
  void Undo(Former former);
  void Clear(SlotId slot);

  bool has_unsynced() const { return !unsynced_.empty() || !unsynced_clears_.empty(); }
  size_t UnsyncedBytes() const;
  // Adds the changes since the last call, as StoredChange writes them.
  void TakeChanges(std::string& out);

 private:
  struct Name {
    SlotId slot;
    std::string_view key;
  };
  // Most comparisons end at the slot, and so touch no entry.
  struct Place {
    SlotId slot;
    Entry* entry;
  };
  struct Order {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): a standard name.
    static std::string_view KeyOf(const Name& name) { return name.key; }
    static std::string_view KeyOf(const Place& place) { return place.entry->key(); }
    bool operator()(const auto& a, const auto& b) const {
      return a.slot != b.slot ? a.slot < b.slot : KeyOf(a) < KeyOf(b);
    }
  };

  uint64_t ClearedAt(SlotId slot) const;
  void KeepForCursors(Entry& entry) const;

  std::deque<Entry> entries_;
  absl::btree_set<Place, Order> index_;
  absl::btree_map<SlotId, uint64_t> cleared_at_;
  std::vector<Place> unsynced_;
  std::vector<SlotId> unsynced_clears_;
  std::vector<uint64_t> cursors_;  // The sequence numbers that the open ones see, ascending.
  uint64_t sequence_ = 0, synced_ = 0;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_PENDING_KEYS_H_
