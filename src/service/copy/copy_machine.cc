#include "service/copy/copy_machine.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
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
    Remember(piece.status());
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
  Remember(CarryPiece(slot, call, bookmark));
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
      Remember(text.status());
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

}  // namespace clusterkit
