// What a state machine on disk saves with its data, so that a restarted copy knows what it has.

#ifndef CLUSTERKIT_SERVICE_STORAGE_BOOKMARK_H_
#define CLUSTERKIT_SERVICE_STORAGE_BOOKMARK_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "clusterkit/slot.h"
#include "service/storage/record.h"
#include "service/storage/term_history.h"

namespace clusterkit {

inline constexpr uint64_t kBookmarkVersion = 3;

// What a bookmark says of RequestTable and RequestJournal.
struct RequestsBookmark {
  Watermarks marks;
  uint64_t newest = 0;         // The greatest RequestKey::since that was executed.
  uint64_t after = 0, to = 0;  // The journal's entries between these indexes make the table.
  friend bool operator==(const RequestsBookmark&, const RequestsBookmark&) = default;
};

// A bookmark is made for each change, so this struct only refers to what is long.
struct BookmarkFields {
  uint64_t shard = 0;  // The first eight bytes of its id.
  uint64_t copy = 0;   // See CopyId.
  // The slots below this one are complete. It is less than kSlotCount while a snapshot arrives.
  uint32_t complete = kSlotCount;
  Position committed;
  uint64_t recent_from = 0;  // See ChangedSlots.
  std::string_view recent;
  std::string_view arriving, moved;  // The two parts of SlotLedger::Encode().
  RequestsBookmark requests = {};
  Loading loading = {};
  bool doubts = false;  // The recent slots: see FailedCalls.
};

// `history` ends at the applied index. The result uses the memory of `text`.
std::string EncodeBookmark(const BookmarkFields& fields, const TermHistory& history,
                           std::string text = {});

struct DecodedBookmark {
  BookmarkFields fields;  // They refer to the text. All of the slot ledger is in `arriving`.
  TermHistory history;
};
// Also reads the form without a version, which release 0.1 wrote. FailedPrecondition: a later
// release wrote the bookmark. DataLoss: it is malformed.
absl::StatusOr<DecodedBookmark> DecodeBookmark(std::string_view text);

// What a LogStore keeps: a log entry, and the term of the entry before it.
struct LogEntry {
  Epoch previous_term;
  Record record;
};
std::string EncodeLogEntry(Epoch previous_term, const RecordView& record, std::string text = {});
// DataLoss: the entry is malformed.
absl::StatusOr<LogEntry> DecodeLogEntry(std::string_view text);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_BOOKMARK_H_
