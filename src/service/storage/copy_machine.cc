#include "service/storage/copy_machine.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "service/bytes.h"
#include "service/storage/term_history.h"
#include "service/wall_time.h"

namespace clusterkit {
namespace {

// A snapshot in the list of its copy.
class Loan {
 public:
  Loan(const std::shared_ptr<std::list<SlotPieces>>& lent, SlotPieces pieces)
      : lent_(lent), pieces_(lent->insert(lent->end(), std::move(pieces))) {}
  Loan(const Loan&) = delete;
  Loan& operator=(const Loan&) = delete;
  ~Loan() {
    if (const auto lent = lent_.lock()) lent->erase(pieces_);
  }

  absl::StatusOr<std::string> Next() {
    if (lent_.expired()) return absl::AbortedError("the copy of this slot has left the node");
    CLUSTERKIT_ASSIGN_OR_RETURN(SlotPiece piece, pieces_->Next());
    if (piece.data.size() > kMostPieceBytes) {
      return absl::OutOfRangeError(absl::StrCat(
          "StateMachine::Copy has given a piece of ", piece.data.size(), " bytes, and ",
          kMostPieceBytes, " can be restored at most: have it give smaller pieces"));
    }
    if (!piece.data.empty()) piece.data += piece.of_requests ? kEndsRequests : kEndsData;
    return std::move(piece.data);
  }

 private:
  const std::weak_ptr<std::list<SlotPieces>> lent_;
  const std::list<SlotPieces>::iterator pieces_;
};

// Between two rounds, so that a small table is not written again and again.
constexpr int64_t kBytesBetweenRounds = 128 << 10;

}  // namespace

CopyMachine::Answer CopyMachine::Read(SlotId slot, std::string_view query, uint64_t time) {
  if (!health_.ok()) return health_;
  return calls_.Execute(RecordHeader::Form::kQuery, {slot, query, {}, TimeOf(time)});
}

absl::StatusOr<SlotPiece> CopyMachine::NextOf(SlotId slot, SlotPieces& pieces) {
  if (!health_.ok()) return health_;
  absl::StatusOr<SlotPiece> piece = pieces.Next();
  if (!piece.ok() && FailedCalls::BlamesRequest(piece.status())) {
    uncopied_ = {slot, piece.status()};
  } else {
    LatchError(piece.status());
  }
  return piece;
}

StateMachine::Pieces CopyMachine::Lend(SlotId slot) {
  return [loan = std::make_unique<Loan>(lent_, Copy(slot))] { return loan->Next(); };
}

void CopyMachine::Carry(SlotId slot, const MachineCall& call, MakeBookmark bookmark,
                        Answer* answer) {
  unasked_.Add(slot);
  if (call.kind == MachineCall::Kind::kApply) return CarryChange(slot, call, bookmark, answer);
  LatchError(CarryPiece(slot, call, bookmark));
}

void CopyMachine::CarryChange(SlotId slot, const MachineCall& call, MakeBookmark bookmark,
                              Answer* answer) {
  const RecordHeader& header = call.header;
  const RequestKey& key = header.request;
  const bool has_id = key.client != 0, changes = header.form != RecordHeader::Form::kQuery;
  requests_.Expect(key);
  const std::string_view saved = bookmark(has_id ? 1 : 0, header.failed && changes);
  Answer text = calls_.Execute(header.form, {slot, call.data, saved, TimeOf(header.time)},
                               /*replays=*/answer == nullptr);
  if (has_id) {
    // A failed write gets the entry that its bookmark has named too. Otherwise a journal whose
    // first write has failed would look lost, and a store that wrongly saves that bookmark could
    // have the entry of a later write replayed for data that lacks that write.
    if (text.ok()) {
      requests_.Add(slot, key, *text);
      journal_.Append(slot, key, *text);
    } else {
      journal_.AppendEmpty(slot);
    }
    journal_.Rewrite(requests_);
  }
  if (!text.ok()) {
    if (answer != nullptr) {
      *answer = text.status();
    } else if (!header.failed) {
      LatchError(text.status());
    }
    return;
  }
  if (header.failed) failed_.OnSucceeded();
  if (header.failed && changes) failed_.OnExecuted(slot, failed_.last_marked());
  if (answer != nullptr) *answer = std::move(text);
}

absl::Status CopyMachine::CarryPiece(SlotId slot, const MachineCall& call, MakeBookmark bookmark) {
  const bool first = call.kind == MachineCall::Kind::kReplace;
  const bool of_requests = call.header.form == RecordHeader::Form::kRequests;
  if (first) {
    requests_.Clear(slot);
    journal_.Clear(slot);
  }
  if (of_requests) {
    // Whatever a malformed piece has held is as good as forgotten.
    if (!requests_.Restore(slot, call.data)) {
      requests_.Lose(std::min(requests_.marks().time + kMostLeadMicros, kLatestTime));
    } else if (requests_.Has(slot)) {
      journal_.Append(slot, call.data);
      journal_.Rewrite(requests_);
    }
    if (!first) return absl::OkStatus();
  }
  const std::string_view saved = bookmark(0, false);
  return calls_.Restore({slot, of_requests ? std::string_view() : call.data, saved}, first);
}

// --- RequestJournal ------------------------------------------------------------------------------

void RequestJournal::Open(LogStore* store, const RequestsBookmark& bookmark, RequestTable& table) {
  *this = RequestJournal();
  store_ = store;
  table.Raise(bookmark.marks);
  table.Expect({.since = bookmark.newest});
  if (store_ == nullptr) return table.Lose(bookmark.newest);

  uint64_t replayed = bookmark.after;
  last_ = bookmark.to;
  size_t bytes = 0;
  for (const std::string& entry : store_->LoadEntries()) {
    bytes += entry.size();
    BytesReader in(entry);
    const uint64_t index = in.Number(kMostOffset);
    const SlotId slot = in.Slot();
    const bool clears = in.Number() != 0;
    if (!in.ok()) continue;
    last_ = std::max(last_, index);
    if (index != replayed + 1 || index > bookmark.to) continue;
    if (clears) table.Clear(slot);
    if (in.rest().empty() || table.Restore(slot, in.rest())) replayed = index;
    written_.Add(slot);
  }
  // An earlier process may have run without the store.
  const bool whole = replayed == bookmark.to && (bookmark.to > 0 || bookmark.newest == 0);
  if (!whole) {
    // A lost entry may have voided others.
    written_.ForEach([&](SlotId slot) { table.Clear(slot); });
    table.Lose(bookmark.newest);
  }
  after_ = bookmark.after;
  // No index is used twice, so the table is written anew behind entries that do not count. That
  // also shortens the journal of processes that never live for a whole round.
  if (!whole || last_ > bookmark.to || bytes > table.bytes() + kBytesBetweenRounds) {
    after_ = last_;
    Write(SlotId(), /*clears=*/true, "");  // By a later index the store knows what it may trim.
    for (auto slot = table.NextSlot(0); slot; slot = table.NextSlot(slot->value + 1U))
      WriteSlot(*slot, table);
  }
  round_after_ = last_;
  credit_ = -kBytesBetweenRounds;
}

std::string RequestJournal::BeginEntry(SlotId slot, bool clears) {
  BytesWriter out(scratch_.Take());
  out.Number(++last_);
  out.Number(slot.value);
  out.Number(clears ? 1 : 0);
  written_.Add(slot);
  return out.Take();
}

void RequestJournal::EndEntry(std::string entry) {
  store_->AppendEntry(last_, entry);
  scratch_.GiveBack(std::move(entry));
}

void RequestJournal::Write(SlotId slot, bool clears, std::string_view piece) {
  EndEntry(std::move(BeginEntry(slot, clears).append(piece)));
}

void RequestJournal::WriteSlot(SlotId slot, const RequestTable& table) {
  bool first = true;
  for (const std::string& piece : table.Copy(slot)) {
    Write(slot, std::exchange(first, false), piece);
    credit_ -= static_cast<int64_t>(piece.size());
  }
}

void RequestJournal::Clear(SlotId slot) {
  if (store_ == nullptr || !written_.Contains(slot)) return;
  Write(slot, /*clears=*/true, "");
  written_.Remove(slot);
}

void RequestJournal::Append(SlotId slot, std::string_view piece) {
  if (store_ == nullptr) return;
  Write(slot, /*clears=*/false, piece);
  credit_ += static_cast<int64_t>(piece.size() / 2);
}

void RequestJournal::Append(SlotId slot, const RequestKey& key, std::string_view answer) {
  if (store_ == nullptr) return;
  std::string entry = BeginEntry(slot, /*clears=*/false);
  const size_t head = entry.size();
  entry = RequestTable::PieceOf(key, answer, std::move(entry));
  credit_ += static_cast<int64_t>((entry.size() - head) / 2);
  EndEntry(std::move(entry));
}

void RequestJournal::AppendEmpty(SlotId slot) {
  if (store_ == nullptr) return;
  std::string entry = BeginEntry(slot, /*clears=*/false);
  credit_ += static_cast<int64_t>(entry.size());
  EndEntry(std::move(entry));
}

void RequestJournal::Rewrite(const RequestTable& table) {
  while (store_ != nullptr && credit_ > 0) {
    if (const std::optional<SlotId> slot = table.NextSlot(next_slot_)) {
      WriteSlot(*slot, table);
      next_slot_ = slot->value + 1U;
    } else {
      after_ = std::exchange(round_after_, last_);
      next_slot_ = 0;
      credit_ = -kBytesBetweenRounds;
    }
  }
}

RequestsBookmark RequestJournal::Bookmark(const RequestTable& table, uint64_t ahead) const {
  if (store_ == nullptr) return {table.marks(), table.newest(), 0, 0};
  return {table.marks(), table.newest(), after_, last_ + ahead};
}

// A crash may bring back the bookmark of the last sync, so its entries stay.
void RequestJournal::BeginSync() {
  syncing_after_ = after_;
  if (store_ != nullptr && trimmed_ < durable_after_) {
    trimmed_ = durable_after_;
    store_->TrimEntries(trimmed_);
  }
}

}  // namespace clusterkit
