#include "service/storage/shard_copy.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "service/storage/bookmark.h"

namespace clusterkit {
namespace {

// Of a copy that was adopted amid a snapshot. No entry has this position.
constexpr Position kAdoptedPart{Epoch{}, 1};

}  // namespace

ShardCopy::ShardCopy(StateMachine* machine, uint64_t number, size_t max_log_bytes,
                     size_t max_request_bytes)
    : label_{.number = number}, log_(max_log_bytes), machine_(machine, max_request_bytes) {
  const std::string bookmark = machine->Bookmark();
  if (bookmark.empty()) return;
  disk_.Attach(/*on_disk=*/true);
  bookmark_status_ = Load(bookmark);
  if (bookmark_status_.ok()) return;
  snapshot_.Begin(SlotsFrom(0));
  machine_.OpenJournal({});
}

// Nothing counts as synced: what outlived the last process may not outlive a power cut.
absl::Status ShardCopy::Load(std::string_view text) {
  CLUSTERKIT_ASSIGN_OR_RETURN(DecodedBookmark bookmark, DecodeBookmark(text));
  const BookmarkFields& fields = bookmark.fields;
  const std::optional<SlotSet> recent = DecodeSlots(fields.recent);
  if (!recent || !label_.ledger.Decode(fields.arriving)) {
    return absl::DataLossError("the bookmark is malformed");
  }
  const Position applied = bookmark.history.end();
  snapshot_.Begin(SlotsFrom(fields.complete));
  // A copy that never followed anybody has position zero, and is empty or about to be.
  if (applied == Position() && snapshot_.active()) snapshot_.BeginClearing();
  whole_ = applied != Position() && !snapshot_.active();
  label_.shard = fields.shard;
  if (whole_) label_.number = fields.copy;
  label_.loading = fields.loading;
  log_.Recover(std::move(bookmark.history), fields.committed, fields.recent_from, *recent, whole_);
  FailedCalls& failed = machine_.failed();
  if (fields.doubts) recent->ForEach([&](SlotId slot) { failed.OnExecuted(slot, applied.offset); });
  machine_.OpenJournal(fields.requests);
  Position before;
  const std::vector<Record> latest_first = disk_.LoadEntries(before);
  log_.Restart(before);
  for (auto record = latest_first.rbegin(); record != latest_first.rend(); ++record) {
    log_.Append(record->view());
    if (record->header.failed) failed.OnMarked(record->at.offset);
  }
  return absl::OkStatus();
}

void ShardCopy::CheckInvariants() const {
  if (!health().ok()) return;
  log_.CheckInvariants();
  snapshot_.CheckInvariants();
  disk_.CheckInvariants();
  machine_.requests().CheckInvariants();
  CLUSTERKIT_CHECK(!whole_ || (!snapshot_.active() && !snapshot_.clearing()));
}

bool ShardCopy::Carry(SlotId slot, const MachineCall& call, uint32_t complete, Answer* answer) {
  const auto bookmark = [&](uint64_t ahead, bool marked) {
    return disk_.Bookmark(complete, ahead, marked);
  };
  machine_.Carry(slot, call, bookmark, answer);
  disk_.CountCall(call.data.size());
  return health().ok();
}

void ShardCopy::ApplyNext(const RecordView& record, Answer* answer) {
  const RecordHeader& header = record.header;
  disk_.Store(record, log_.applied().term);
  if (header.failed) machine_.failed().OnMarked(record.at.offset);
  log_.BeginApply(record.at);
  machine_.Raise(
      {header.time, header.form == RecordHeader::Form::kMarks ? header.request.since : 0});
  if (record.kind == Record::Kind::kTerm)
    return log_.EndApplyOfTerm(record.at, /*unclean=*/!record.data.empty());
  const MachineCall call = Interpret(record, label_.ledger, label_.loading, machine_);
  if (call.kind != MachineCall::Kind::kNone) {
    log_.NoteChange(record.slot, record.at.offset);
    if (snapshot_.missing().Contains(record.slot)) {
      snapshot_.Defer(record, call);
    } else if (!Carry(record.slot, call, snapshot_.replaced(), answer)) {
      return;
    }
  }
  log_.EndApply(record.at);
}

// --- As the leader -------------------------------------------------------------------------------

bool ShardCopy::partial() const {
  return snapshot_.active() ? log_.end() != Position() : log_.end() == kAdoptedPart;
}

void ShardCopy::Adopt() {
  if (snapshot_.active() && partial()) {
    // The label came from the leader, and speaks of slots that did not.
    label_.loading.next = SlotId();
    snapshot_.missing().ForEach([this](SlotId slot) {
      if (label_.ledger.Forget(slot) || slot == snapshot_.slot())
        Carry(slot, {MachineCall::Kind::kReplace}, snapshot_.replaced());
    });
  }
  if (snapshot_.active()) RestartAt(TermHistory::EndingAt(kAdoptedPart));
  snapshot_.Begin({});
  whole_ = true;
}

bool ShardCopy::Lead(Epoch term, bool unclean, const ShardOrigin& origin) {
  if (!log_.Follow(term) || term < log_.end().term) return false;
  comparison_.Trust();

  ApplyUpTo(log_.end().offset);
  FailedCalls& failed = machine_.failed();
  if (failed.executed()) log_.SkipEntry(term, failed.doubted());
  failed.OnTermBegun();
  const Position at{term, log_.end().offset + 1};
  Record first{at, Record::Kind::kTerm, {}, unclean ? "unclean" : ""};
  if (origin.backup != 0) first = {at, Record::Kind::kLoadBegins, {}, EncodeMove(origin.backup)};
  if (origin.marks != Watermarks())
    first.header = {RecordHeader::Form::kMarks, origin.marks.time, {.since = origin.marks.horizon}};
  machine_.AskAllSlots();
  if (!Append(first.view())) return false;
  ApplyUpTo(at.offset);
  log_.Verify(term);
  return health().ok();
}

absl::StatusOr<std::string> ShardCopy::Execute(SlotId slot, std::string_view data,
                                               const RecordHeader& header) {
  if (!health().ok()) return health();
  const Position at = log_.Next();
  RecordView record{at, Record::Kind::kChange, slot, data, header};
  log_.Append(record);
  Answer answer = std::string();
  ApplyNext(record, &answer);
  if (!health().ok()) return health();
  if (!answer.ok()) {
    record.header.failed = true;
    log_.GoBack(at.offset - 1);
    log_.Append(record);
    disk_.Store(record, at.term);
    machine_.failed().OnMarked(at.offset);
  }
  TrimLog();
  return answer;
}

void ShardCopy::Refer(SlotId slot, std::string_view query, uint64_t time) {
  const Position at = log_.Next();
  const RecordHeader header{.form = RecordHeader::Form::kQuery, .time = time, .failed = true};
  const RecordView record{at, Record::Kind::kChange, slot, query, header};
  log_.Append(record);
  disk_.Store(record, at.term);
  log_.BeginApply(at);
  log_.EndApply(at);
  machine_.Raise({time, 0});
  machine_.failed().OnMarked(at.offset);
  TrimLog();
}

void ShardCopy::TrimLog() {
  while (health().ok() && log_.MustTrim()) {
    if (log_.applied() == log_.before()) ApplyUpTo(log_.applied().offset + 1);
    if (health().ok()) log_.DropFirst();
  }
}

uint64_t ShardCopy::Write(Record::Kind kind, SlotId slot, std::string_view data,
                          const RecordHeader& header) {
  const Position at = log_.Next();
  if (Append({at, kind, slot, data, header})) ApplyUpTo(at.offset);
  return at.offset;
}

// --- As a follower -------------------------------------------------------------------------------

std::vector<Position> ShardCopy::Ends() const {
  if (snapshot_.active() || comparison_.distrusted() || machine_.failed().doubts()) return {};
  return log_.Ends();
}

bool ShardCopy::GoBack(uint64_t offset) {
  if (snapshot_.active() || !log_.Truncate(offset)) return false;
  comparison_.Stop();
  disk_.OnTruncated(offset);
  return whole_ = true;
}

bool ShardCopy::Append(const RecordView& record, std::string_view encoded) {
  if (!health().ok() || !log_.Continues(record)) return false;
  log_.Append(record, encoded);
  if (snapshot_.active() || disk_.on_disk() || record.header.failed) ApplyUpTo(log_.end().offset);
  TrimLog();
  return health().ok();
}

size_t ShardCopy::AppendRun(std::string_view encoded) {
  if (!health().ok() || snapshot_.active() || disk_.on_disk()) return 0;
  return log_.AppendRun(encoded, log_.max_bytes(), log_.applied().offset);
}

void ShardCopy::ApplyUpTo(uint64_t offset) {
  const Position& applied = log_.applied();
  const auto apply = [&](uint64_t last) {
    while (health().ok() && applied.offset < last) ApplyNext(log_.At(applied.offset + 1));
  };
  const uint64_t last = std::max(applied.offset, std::min(offset, log_.end().offset));
  if (const std::optional<uint64_t> due = comparison_.due(); due && *due <= last) {
    apply(*due);
    comparison_.CompareNow();
  }
  apply(last);
}

// --- Installing a snapshot -----------------------------------------------------------------------

void ShardCopy::RestartAt(TermHistory history) {
  log_.RestartAt(std::move(history));
  machine_.failed() = {};
  disk_.DropEntries();
}

void ShardCopy::BeginReplacement(uint64_t number, TermHistory history, SlotLedger ledger,
                                 const SlotSet& slots, const Loading& loading) {
  label_ = {label_.shard, number, std::move(ledger), loading};
  comparison_.Trust();
  RestartAt(std::move(history));
  snapshot_.Begin(slots);
  whole_ = !snapshot_.active();
}

void ShardCopy::ReplaceNext(const SlotPiece& piece) {
  CLUSTERKIT_CHECK(snapshot_.active());
  if (!health().ok()) return;
  const auto kind = snapshot_.OnPiece() ? MachineCall::Kind::kReplace : MachineCall::Kind::kAdd;
  Carry(snapshot_.slot(), {kind, piece.data, piece.header()}, snapshot_.replaced());
}

void ShardCopy::EndSlot() {
  CLUSTERKIT_CHECK(snapshot_.active());
  if (!health().ok()) return;
  const SlotId slot = snapshot_.slot();
  if (const auto deferred = snapshot_.TakeDeferred()) {
    const auto& [kind, record] = *deferred;
    Carry(slot, {kind, record.data, record.header}, snapshot_.replaced());
    return;
  }
  // A slot of which no piece came is empty at the leader.
  if (!snapshot_.has_piece() && !Carry(slot, {MachineCall::Kind::kReplace}, snapshot_.Following()))
    return;
  whole_ = snapshot_.EndSlot();
  if (!snapshot_.active()) disk_.ForgetSync();  // The slots came without a new position.
}

void ShardCopy::Clear(const ShardId& shard, uint64_t number, const TimeSlice& slice) {
  Ascribe(shard);
  log_.ForgetTerm();
  // One slot is restored even so, which gives the state machine its first bookmark.
  const bool is_new =
      !disk_.on_disk() && log_.applied() == Position() && machine_.calls()->IsEmpty();
  BeginReplacement(number, TermHistory(), SlotLedger(), SlotsFrom(is_new ? kSlotCount - 1 : 0));
  snapshot_.BeginClearing();
  disk_.OfferBookmarks();
  EndSlot();
  disk_.Attach(!machine_.calls()->Bookmark().empty());
  if (disk_.on_disk() && !machine_.journal().keeps()) machine_.OpenJournal({});
  GoOnClearing(slice);
}

void ShardCopy::GoOnClearing(const TimeSlice& slice) {
  while (snapshot_.clearing() && health().ok() && !slice.Over()) EndSlot();
}

}  // namespace clusterkit
