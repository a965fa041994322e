#include "service/copy/shard_copy.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "service/bytes.h"
#include "service/copy/bookmark.h"

namespace clusterkit {
namespace {

// Of slots that are compared at a time.
constexpr size_t kMostDigests = 16;
constexpr size_t kMostBytesCompared = 64 << 10;

}  // namespace

// Enough to tell shards apart.
uint64_t ShardCopy::Short(const ShardId& shard) {
  uint64_t first = 0;
  std::memcpy(&first, shard.bytes.data(), sizeof(first));
  return first;
}

void ShardCopy::Commit(uint64_t offset) {
  offset = std::min(offset, applied_.offset);
  const Position& before = log_.before();
  if (offset <= committed_.offset || offset < before.offset) return;
  committed_ = offset == before.offset ? before : log_.At(offset).at;
  changes_.Commit(offset);
}

void ShardCopy::CheckInvariants() const {
  if (!health_.ok()) return;
  CLUSTERKIT_CHECK(history_.end() == applied_);
  CLUSTERKIT_CHECK(log_.before().offset <= applied_.offset && applied_.offset <= log_.end().offset);
  CLUSTERKIT_CHECK(committed_.offset <= applied_.offset && changed_.offset <= applied_.offset);
  CLUSTERKIT_CHECK(kept() <= log_.end().offset);
  CLUSTERKIT_CHECK(!on_disk_ || applied_ == log_.end());
  CLUSTERKIT_CHECK(!whole_ || (replaced_ == kSlotCount && !clearing_));
  CLUSTERKIT_CHECK(in_transfer_ || deferred_.empty());
}

ShardCopy::Call ShardCopy::ApplyCopy(const RecordView& record) {
  BytesReader in(record.data);
  SlotLedger::Arrival arrival;
  arrival.number = in.Number();
  arrival.pieces = in.Number();
  arrival.at = in.At();
  const std::string_view data = in.rest();
  // Pieces come until one is empty. Then come changes.
  const bool first = arrival.pieces == 1, change = arrival.pieces == 0;
  if (data.empty() && !change) arrival.pieces = 0;
  ledger_.Arrive(record.slot, arrival);
  if (change) return {Call::Kind::kApply, data, record.header};
  if (first) return {Call::Kind::kReplace, data, record.header};
  return {data.empty() ? Call::Kind::kNone : Call::Kind::kAdd, data, record.header};
}

ShardCopy::Call ShardCopy::ApplyLoad(const RecordView& record) {
  if (record.kind == Record::Kind::kLoadEnds) {
    loading_ = {};
    return {};
  }
  loading_.next = record.slot;
  const bool first = record.kind == Record::Kind::kLoadSlot;
  return {first ? Call::Kind::kReplace : Call::Kind::kAdd, record.data, record.header};
}

ShardCopy::Call ShardCopy::ApplyToLedger(const RecordView& record) {
  BytesReader in(record.data);
  if (record.kind == Record::Kind::kPlan) {
    ShardId to;
    in.Id(to);
    SlotSet slots;
    while (!in.rest().empty()) {
      const SlotId first = in.Slot(), last = in.Slot();
      if (in.ok() && first <= last) slots.Add(SlotRange{first, last});
    }
    ledger_.Plan(slots, to);
    return {};
  }
  const uint64_t number = in.Number();
  if (record.kind == Record::Kind::kHandOff) {
    ledger_.HandOff(record.slot, number);
  } else if (record.kind == Record::Kind::kKeep) {
    ledger_.Keep(record.slot, number);
  } else if (record.kind == Record::Kind::kTake) {
    const bool empty = in.Number() != 0;
    if (!in.rest().empty()) requests_.Raise(in.Marks());
    // A new shard begins with an empty slot, and serves it before there is a log to take it in.
    // What clients wrote since then stays.
    const bool began = !ledger_.Find(record.slot) && !ledger_.arriving().contains(record.slot);
    if (ledger_.Take(record.slot, number) && empty && !began) return {Call::Kind::kReplace};
  } else if (number == 0) {
    if (ledger_.Forget(record.slot)) return {Call::Kind::kReplace};
  } else if (in.rest().empty() ? ledger_.Drop(record.slot, number)
                               : ledger_.Fence(record.slot, number)) {
    return {Call::Kind::kReplace};
  }
  return {};
}

void ShardCopy::StoreInLog(const RecordView& record, Epoch previous) {
  if (log_store_ == nullptr) return;
  log_store_->AppendEntry(record.at.offset, EncodeLogEntry(previous, record));
  unsynced_ += record.data.size();
}

void ShardCopy::ApplyNext(const RecordView& record, Answer* answer) {
  StoreInLog(record, applied_.term);
  if (record.header.failed) failed_.OnMarked(record.at.offset);
  history_.Extend(record.at);
  const RecordHeader& header = record.header;
  requests_.Raise(
      {header.time, header.form == RecordHeader::Form::kMarks ? header.request.since : 0});
  if (record.kind != Record::Kind::kChange || missing_.Contains(record.slot))
    return ApplyOther(record);
  changes_.Note(record.slot, record.at.offset);
  if (CarryChange(record.slot, record.data, header, replaced_, answer))
    applied_ = changed_ = record.at;
}

void ShardCopy::ApplyOther(const RecordView& record) {
  Call call;
  if (record.kind == Record::Kind::kTerm) {
    if (!record.data.empty()) history_.unclean = record.at.term;
    applied_ = record.at;
    return;
  }
  if (record.kind == Record::Kind::kChange) {
    call = {Call::Kind::kApply, record.data, record.header};
  } else if (record.kind == Record::Kind::kLoadBegins) {
    loading_ = {BytesReader(record.data).Number(), SlotId()};
  } else if (record.kind >= Record::Kind::kLoadSlot) {
    call = ApplyLoad(record);
  } else if (record.kind == Record::Kind::kCopy) {
    call = ApplyCopy(record);
  } else {
    call = ApplyToLedger(record);
  }
  if (call.kind != Call::Kind::kNone) {
    changes_.Note(record.slot, record.at.offset);
    // A slot that has not begun to arrive will come with this change in it.
    if (!missing_.Contains(record.slot)) {
      if (!Carry(record.slot, call, replaced_)) return;
    } else if (in_transfer_ && record.slot.value == replaced_) {
      deferred_.push_back(
          {call.kind, {record.at, record.kind, record.slot, std::string(call.data), call.header}});
      deferred_bytes_ += deferred_.back().record.Bytes();
    }
  }
  applied_ = changed_ = record.at;
}

// --- As the leader -------------------------------------------------------------------------------

void ShardCopy::Adopt() {
  // No other copy is like this one, so it must not have a position that another one has.
  if (replaced_ < kSlotCount) RestartAt(TermHistory::EndingAt({Epoch{}, 1}));
  SetMissing({});
  whole_ = true;
}

bool ShardCopy::Lead(Epoch term, bool unclean, const ShardOrigin& origin) {
  if (!Follow(term) || term < log_.end().term) return false;
  StopComparing();
  distrusted_ = false;  // What is here is what counts now.

  ApplyUpTo(log_.end().offset);
  const Position at{term, log_.end().offset + 1};
  Record first{at, Record::Kind::kTerm, {}, unclean ? "unclean" : ""};
  if (origin.backup != 0) first = {at, Record::Kind::kLoadBegins, {}, EncodeMove(origin.backup)};
  if (origin.marks != Watermarks())
    first.header = {RecordHeader::Form::kMarks, origin.marks.time, {.since = origin.marks.horizon}};
  unasked_ = SlotsFrom(0);
  if (!Append(first.view())) return false;
  ApplyUpTo(at.offset);
  Verify(term);
  return health_.ok();
}

absl::StatusOr<std::string> ShardCopy::Execute(SlotId slot, std::string_view data,
                                               const RecordHeader& header) {
  if (!health_.ok()) return health_;
  const Position at{log_.end().term, log_.end().offset + 1};
  RecordView record{at, Record::Kind::kChange, slot, data, header};
  log_.Append(record);
  Answer answer = std::string();
  ApplyNext(record, &answer);
  if (!health_.ok()) return health_;
  if (!answer.ok()) {
    record.header.failed = true;
    log_.GoBack(at.offset - 1);
    log_.Append(record);
    StoreInLog(record, at.term);
    failed_.OnMarked(at.offset);
  }
  TrimLog();
  return answer;
}

void ShardCopy::Refer(SlotId slot, std::string_view query) {
  const Position at{log_.end().term, log_.end().offset + 1};
  const RecordView record{
      at, Record::Kind::kChange, slot, query, {.form = RecordHeader::Form::kQuery, .failed = true}};
  log_.Append(record);
  StoreInLog(record, at.term);
  history_.Extend(at);
  applied_ = changed_ = at;
  failed_.OnMarked(at.offset);
  TrimLog();
}

void ShardCopy::TrimLog() {
  while (health_.ok() && log_.bytes() > max_log_bytes_ && log_.before().offset < retained_) {
    if (applied_ == log_.before()) ApplyUpTo(applied_.offset + 1);
    if (health_.ok()) log_.DropFirst();
  }
}

uint64_t ShardCopy::Write(Record::Kind kind, SlotId slot, std::string_view data,
                          const RecordHeader& header) {
  const Position at{log_.end().term, log_.end().offset + 1};
  if (Append({at, kind, slot, data, header})) ApplyUpTo(at.offset);
  return at.offset;
}

absl::StatusOr<std::string> ShardCopy::Read(SlotId slot, std::string_view query) {
  if (!health_.ok()) return health_;
  return machine_.Execute(RecordHeader::Form::kQuery, {slot, query, {}});
}

absl::StatusOr<SlotPiece> ShardCopy::NextOf(SlotPieces& pieces) {
  if (!health_.ok()) return health_;
  absl::StatusOr<SlotPiece> piece = pieces.Next();
  Remember(piece.status());
  return piece;
}

SlotDigests ShardCopy::Digests(SlotId first) {
  long_.reset();
  SlotDigests all{first, {}};
  size_t left = kMostBytesCompared;
  for (SlotId slot = first;
       slot.value < kSlotCount && all.digests.size() < kMostDigests && left > 0; ++slot.value) {
    SlotDigester digester(machine_.Copy(slot));
    const absl::StatusOr<bool> done = digester.Work(left);
    Remember(done.status());
    if (!health_.ok()) return {};
    if (*done) {
      all.digests.push_back(digester.digest());
    } else {
      long_ = {slot, applied_.offset, std::move(digester), false, std::nullopt};
      all.more = true;
      break;
    }
  }
  return all;
}

std::optional<SlotDigests> ShardCopy::GoOnComparing() {
  if (!long_ || long_->done || !health_.ok()) return std::nullopt;
  size_t left = kMostBytesCompared;
  const absl::StatusOr<bool> done = long_->digester.Work(left);
  Remember(done.status());
  if (!done.ok() || !*done) return std::nullopt;
  long_->done = true;
  SlotDigests digest{long_->slot, {long_->digester.digest()}, false, long_->offset};
  CompareLong();
  return digest;
}

// --- As a follower -------------------------------------------------------------------------------

std::vector<Position> ShardCopy::Ends() const {
  if (replaced_ < kSlotCount || distrusted_ || failed_.doubts()) return {};
  return log_.EndsDownTo(std::max(changed_, log_.before()));
}

bool ShardCopy::Follow(Epoch term) {
  if (term < followed_) return false;
  followed_ = term;
  return true;
}

bool ShardCopy::GoBack(uint64_t offset) {
  const uint64_t least = std::max(changed_.offset, log_.before().offset);
  if (replaced_ < kSlotCount || offset < least || offset > log_.end().offset) return false;
  log_.GoBack(offset);
  StopComparing();
  if (applied_.offset > offset) {  // Only beginnings of terms are undone.
    applied_ = log_.end();
    history_.GoBack(applied_);
    if (committed_.offset > offset) committed_ = applied_;
    if (changes_.recent_from() > offset) changes_.Restart(offset);
  }
  synced_ = std::min(synced_, offset);
  if (synced_soon_) synced_soon_ = std::min(*synced_soon_, offset);
  return whole_ = true;
}

bool ShardCopy::Append(const RecordView& record, std::string_view encoded) {
  if (!health_.ok() || !log_.Continues(record)) return false;
  log_.Append(record, encoded);
  if (replaced_ < kSlotCount || on_disk_ || record.header.failed) ApplyUpTo(log_.end().offset);
  TrimLog();
  return health_.ok();
}

size_t ShardCopy::AppendRun(std::string_view encoded) {
  if (!health_.ok() || replaced_ < kSlotCount || on_disk_) return 0;
  return log_.AppendRun(encoded, max_log_bytes_, applied_.offset);
}

void ShardCopy::ApplyUpTo(uint64_t offset) {
  const auto apply = [this](uint64_t last) {
    while (health_.ok() && applied_.offset < last) ApplyNext(log_.At(applied_.offset + 1));
  };
  const uint64_t last = std::max(applied_.offset, std::min(offset, log_.end().offset));
  if (!theirs_.Empty() && compare_at_ <= last) {
    apply(compare_at_);
    CompareNow();
  }
  apply(last);
}

void ShardCopy::StopComparing() {
  theirs_ = SlotDigests();
  long_.reset();
}

void ShardCopy::Compare(SlotDigests theirs) {
  if (theirs.offset > 0) {  // Of a slot that this copy looks at, too, or has not come to yet.
    if (!long_ || long_->slot != theirs.first || long_->offset != theirs.offset) return;
    if (theirs.digests.size() != 1) return;  // Malformed.
    long_->theirs = theirs.digests.front();
    return CompareLong();
  }
  const bool busy = !theirs_.Empty() || (long_ && long_->theirs);
  if (busy || replaced_ < kSlotCount) return;
  long_.reset();
  theirs_ = std::move(theirs);
  compare_at_ = log_.end().offset;
}

void ShardCopy::CompareNow() {
  const SlotDigests theirs = std::exchange(theirs_, {});
  SlotId slot = theirs.first;
  for (const uint64_t digest : theirs.digests) {
    SlotDigester digester(machine_.Copy(slot));
    size_t left = 2 * kMostBytesCompared;  // More than the leader's.
    const absl::StatusOr<bool> done = digester.Work(left);
    Remember(done.status());
    if (!health_.ok()) return;
    if (!*done || !SlotDigester::Agree(digester.digest(), digest))
      difference_ = {slot, compare_at_};
    if (++slot.value == kSlotCount) return;
  }
  if (theirs.more)
    long_ = {slot, compare_at_, SlotDigester(machine_.Copy(slot)), false, std::nullopt};
}

void ShardCopy::CompareLong() {
  if (!long_->done || !long_->theirs) return;
  if (!SlotDigester::Agree(long_->digester.digest(), *long_->theirs))
    difference_ = {long_->slot, long_->offset};
  long_.reset();
}

std::string EncodePlan(const SlotSet& slots, const ShardId& to) {
  BytesWriter out;
  out.Id(to);
  for (const SlotRange& range : slots.Ranges()) {
    out.Number(range.first.value);
    out.Number(range.last.value);
  }
  return out.Take();
}

std::string EncodeMove(uint64_t number) {
  BytesWriter out;
  out.Number(number);
  return out.Take();
}

std::string EncodeFence(uint64_t number) { return EncodeMove(number) + EncodeMove(1); }

std::string EncodeTake(uint64_t number, bool empty, const Watermarks& marks) {
  BytesWriter out;
  out.Number(number);
  out.Number(empty ? 1 : 0);
  if (marks != Watermarks()) out.Marks(marks);
  return out.Take();
}

std::string EncodeCopy(const SlotLedger::Arrival& arrival, std::string_view data) {
  BytesWriter out;
  out.Number(arrival.number);
  out.Number(arrival.pieces);
  out.At(arrival.at);
  return out.Take().append(data);
}

}  // namespace clusterkit
