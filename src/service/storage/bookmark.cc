// Each field is a varint, or bytes behind their length.
//
//   without a version   shard, copy, term, offset, complete, slot ledger
//   version 1           shard, 0, 1, 0, 0, copy, complete, committed term and offset, term history,
//                       recent_from, recent, slot ledger
//   version 2           as version 1, and before the slot ledger: time, horizon, newest, the two
//                       indexes of the journal, the backup that is loaded, and its next slot
//   version 3           as version 2, of a copy that is in doubt about its recent slots
//
// The lowest version is written that says it all.
// No copy has the number zero, so that zero marks the forms with a version.

#include "service/storage/bookmark.h"

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "service/bytes.h"

namespace clusterkit {

std::string EncodeBookmark(const BookmarkFields& fields, const TermHistory& history,
                           std::string text) {
  // Room for the twenty numbers below and some more, and two for each term. A bookmark is made for
  // each change.
  constexpr size_t kNumberBytes = 10;
  text.resize(kNumberBytes * (32 + 2 * history.ends.size()) + fields.recent.size() +
              fields.arriving.size() + fields.moved.size());
  BasicBytesWriter<RawBytes> out({text.data()});
  out.Number(fields.shard);
  out.Number(0);
  const bool second =
      fields.doubts || fields.requests != RequestsBookmark() || fields.loading != Loading();
  out.Number(1 + (second ? 1 : 0) + (fields.doubts ? 1 : 0));
  out.Number(0);
  out.Number(0);
  out.Number(fields.copy);
  out.Number(fields.complete);
  out.At(fields.committed);
  history.Write(out);
  out.Number(fields.recent_from);
  out.Bytes(fields.recent);
  if (second) {
    out.Marks(fields.requests.marks);
    out.Number(fields.requests.newest);
    out.Number(fields.requests.to);
    out.Number(fields.requests.to - fields.requests.after);
    out.Number(fields.loading.backup);
    out.Number(fields.loading.next.value);
  }

  out.Raw(fields.arriving);
  out.Raw(fields.moved);
  text.resize(static_cast<size_t>(out.Take().end - text.data()));
  return text;
}

absl::StatusOr<DecodedBookmark> DecodeBookmark(std::string_view text) {
  DecodedBookmark bookmark;
  BookmarkFields& fields = bookmark.fields;
  BytesReader in(text);
  fields.shard = in.Number();
  fields.copy = in.Number();
  if (fields.copy != 0) {
    bookmark.history = TermHistory::EndingAt(in.At());
    fields.complete = static_cast<uint32_t>(in.Number(kSlotCount));
    fields.recent_from = bookmark.history.end().offset;
  } else {
    const uint64_t version = in.Number();
    if (version > kBookmarkVersion) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the data's bookmark has format version ", version, ", and this release reads up to ",
          kBookmarkVersion, ": run the newer release that wrote the data. Nothing was changed"));
    }
    if (version == 0 || in.At() != Position()) in.Fail();
    fields.copy = in.Number();
    fields.complete = static_cast<uint32_t>(in.Number(kSlotCount));
    fields.committed = in.At();
    bookmark.history = TermHistory::Read(in);
    fields.recent_from = in.Number();
    fields.recent = in.Bytes();
    if (version >= 2) {
      fields.requests.marks = in.Marks();
      fields.requests.newest = in.Number(kLatestTime);
      fields.requests.to = in.Number(kMostOffset);
      fields.requests.after = fields.requests.to - in.Number(fields.requests.to);
      fields.loading.backup = in.Number();
      fields.loading.next = in.Slot();
    }
    fields.doubts = version == 3;
  }
  fields.arriving = in.rest();
  const uint64_t applied = bookmark.history.end().offset;
  const bool fits = fields.copy != 0 && fields.committed.offset <= applied && applied < kMostOffset;
  if (!in.ok() || !fits) return absl::DataLossError("the bookmark is malformed");
  return bookmark;
}

std::string EncodeLogEntry(Epoch previous_term, const RecordView& record, std::string text) {
  constexpr size_t kTermBytes = 10;
  text.resize(kTermBytes + kMostRecordHeadBytes + record.data.size());
  BasicBytesWriter<RawBytes> out({text.data()});
  out.Number(previous_term.value);
  out.WholeRecord(record);
  text.resize(static_cast<size_t>(out.Take().end - text.data()));
  return text;
}

absl::StatusOr<LogEntry> DecodeLogEntry(std::string_view text) {
  BytesReader in(text);
  LogEntry entry;
  entry.previous_term.value = in.Number();
  entry.record = in.WholeRecord().Copy();
  const Position& at = entry.record.at;
  if (!in.ok() || !in.rest().empty() || at.offset == 0 || at.term < entry.previous_term) {
    return absl::DataLossError("the log entry is malformed");
  }
  return entry;
}

}  // namespace clusterkit
