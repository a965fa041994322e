// Keeps a RequestTable on disk, beside the data of its state machine.

#ifndef CLUSTERKIT_SRC_SERVICE_COPY_REQUEST_JOURNAL_H_
#define CLUSTERKIT_SRC_SERVICE_COPY_REQUEST_JOURNAL_H_

#include <cstdint>
#include <string_view>

#include "clusterkit/service/state_machine.h"
#include "clusterkit/slot.h"
#include "service/copy/bookmark.h"
#include "service/copy/request_table.h"
#include "service/copy/scratch.h"

namespace clusterkit {

// Each change of the table is an entry in a LogStore, and each bookmark names the entries that fit
// its data. If one of those is lost, the table begins empty, with a horizon that says so.
//
// The journal also writes the table anew, one slot after the other, at half the rate of the
// changes. After each round it needs no entry from before that round. So it stays within a few
// times the size of the table, and no step takes long.
//
// Thread-compatible. Without a store it keeps nothing.
class RequestJournal {
 public:
  // Fills the empty `table` with what fits the bookmark. `store` may be null, and outlives this.
  void Open(LogStore* store, const RequestsBookmark& bookmark, RequestTable& table);

  void Clear(SlotId slot);
  void Append(SlotId slot, std::string_view piece);  // See RequestTable::Restore.
  void Append(SlotId slot, const RequestKey& key, std::string_view answer);
  void AppendEmpty(SlotId slot);  // An entry that changes nothing.
  // Goes on with the round. REQUIRES: `table` has all that was appended.
  void Rewrite(const RequestTable& table);

  // `ahead`: the entries that follow the change with which this bookmark is saved.
  RequestsBookmark Bookmark(const RequestTable& table, uint64_t ahead) const;
  void BeginSync();
  void EndSync() { durable_after_ = syncing_after_; }
  bool keeps() const { return store_ != nullptr; }

 private:
  std::string BeginEntry(SlotId slot, bool clears);
  void EndEntry(std::string entry);
  void Write(SlotId slot, bool clears, std::string_view piece);
  void WriteSlot(SlotId slot, const RequestTable& table);

  LogStore* store_ = nullptr;
  Scratch scratch_;
  uint64_t last_ = 0;   // The index of the last entry.
  uint64_t after_ = 0;  // The entries after this one make the table.
  // `after_` in the bookmarks of the running sync and of the last one, and at the last trim.
  uint64_t syncing_after_ = 0, durable_after_ = 0, trimmed_ = 0;
  uint64_t round_after_ = 0;  // `last_` when this round began.
  uint32_t next_slot_ = 0;
  int64_t credit_ = 0;  // In bytes, for rewriting.
  SlotSet written_;     // The store may have writes of these slots.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_COPY_REQUEST_JOURNAL_H_
