#include "service/replication/copy_receiver.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace clusterkit {
namespace {

// Of a slot. It is in memory as a whole, here and at the leader.
constexpr size_t kMostReceivedBytes = size_t{1} << 30;
// Of records that wait for the end of their slot. A leader holds writes back long before.
constexpr size_t kMostDeferredBytes = size_t{1} << 30;
// Of messages that wait. A leader sends far fewer ahead.
constexpr size_t kMostMessages = 1024;
constexpr size_t kMostInboxBytes = size_t{128} << 20;

}  // namespace

FollowMessage CopyReceiver::Request(const NodeId& node) const {
  FollowMessage follow{node, copy_->Ends()};
  follow.copy = copy_->number();
  follow.committed = copy_->log().committed();
  if (copy_->comparison().distrusted()) return follow;
  follow.history = copy_->log().history();
  follow.recent_from = copy_->log().changes().recent_from();
  follow.recent = copy_->log().changes().After(follow.recent_from).value_or(SlotsFrom(0));
  follow.missing = copy_->snapshot().missing();
  follow.missing.Add(copy_->machine().failed().doubted());
  return follow;
}

absl::Status CopyReceiver::Queue(CopyMessage message, size_t bytes) {
  if (inbox_.size() >= kMostMessages || inbox_bytes_ + bytes > kMostInboxBytes) {
    return absl::ResourceExhaustedError("the leader sends more than this replica has confirmed");
  }
  if (spare_.empty()) spare_.emplace_back();
  inbox_.splice(inbox_.end(), spare_);
  inbox_.back().message = std::move(message);
  inbox_.back().bytes = bytes;
  inbox_bytes_ += bytes;
  return absl::OkStatus();
}

bool CopyReceiver::HasWork() const {
  return copy_->health().ok() && (MustApply() || (!inbox_.empty() && !copy_->disk().backlogged()));
}

absl::Status CopyReceiver::Work(const TimeSlice& slice) {
  TimeSlice::Steps steps(slice);
  while (copy_->health().ok()) {
    if (MustApply()) {
      copy_->ApplyUpTo(copy_->log().applied().offset + 1);
    } else if (!HasWork()) {
      break;
    } else if (const absl::Status stepped = Step(); !stepped.ok()) {
      inbox_.clear();
      inbox_bytes_ = done_ = 0;
      return copy_->health().ok() ? stepped : copy_->health();
    }
    if (steps.Over()) break;
  }
  copy_->log().Commit(safe_);
  if (verified_at_ && copy_->whole() && copy_->log().end().offset >= *verified_at_) {
    copy_->log().Verify(term_);
  }
  return copy_->health();
}

absl::Status CopyReceiver::Step() {
  CLUSTERKIT_ASSIGN_OR_RETURN(
      const bool last, std::visit([this](auto& body) { return On(body); }, inbox_.front().message));
  if (!last) return absl::OkStatus();
  inbox_bytes_ -= inbox_.front().bytes;
  // The node of the last message is kept for the next one, as a message is large.
  if (inbox_.size() > 1) {
    inbox_.pop_front();
  } else {
    spare_.splice(spare_.end(), inbox_);
    spare_.front().message = ConfirmMessage();
  }
  done_ = 0;
  ++taken_;
  return absl::OkStatus();
}

ConfirmMessage CopyReceiver::Confirmation() const {
  if (!begun_ || !copy_->whole()) return {taken_, 0, Epoch{}, 0};
  return {taken_, copy_->number(), term_, copy_->disk().durable_offset(),
          copy_->machine().failed().succeeded()};
}

absl::Status CopyReceiver::Follow(Epoch term) {
  if (!copy_->log().Follow(term)) {
    return absl::FailedPreconditionError(
        absl::StrCat("the leader of term ", term.value, " was replaced"));
  }
  term_ = term;
  return absl::OkStatus();
}

absl::StatusOr<bool> CopyReceiver::On(const ResumeMessage& resume) {
  CLUSTERKIT_RETURN_IF_ERROR(Follow(resume.term));
  if (begun_ || !copy_->GoBack(resume.offset)) {
    return absl::FailedPreconditionError(absl::StrCat("cannot go on from entry ", resume.offset));
  }
  verified_at_ = resume.end;
  return begun_ = true;
}

absl::StatusOr<bool> CopyReceiver::On(const ReplaceMessage& replace) {
  CLUSTERKIT_RETURN_IF_ERROR(Follow(replace.term));
  if (begun_) return absl::InvalidArgumentError("a copy begins in the middle of the stream");
  SlotLedger ledger;
  if (!ledger.Decode(replace.ledger)) return absl::InvalidArgumentError("malformed slot ledger");
  TermHistory history = replace.history;
  SlotSet left_out = copy_->snapshot().missing();
  left_out.Remove(replace.slots);
  if (history.end() != replace.at || replace.at.offset == 0 || replace.at.offset > kMostOffset ||
      !left_out.Empty()) {
    return absl::InvalidArgumentError("the snapshot would not make this copy complete");
  }
  if (const Position& committed = copy_->log().committed();
      copy_->whole() && history.Lacks(committed)) {
    return absl::DataLossError(absl::StrCat(
        "the primary lacks entry ", committed.offset, " of term ", committed.term.value,
        ", which this copy knows to be committed: the primary's data went back in time while this "
        "node was away. This copy is kept, and does not follow. Save what you need of it, then "
        "delete this node's data and start the node again"));
  }
  copy_->BeginReplacement(draw_(), std::move(history), std::move(ledger), replace.slots,
                          replace.loading);
  return begun_ = true;
}

absl::StatusOr<bool> CopyReceiver::On(SlotsMessage& slots) {
  if (!begun_) return absl::InvalidArgumentError("slots before the beginning");
  if (done_ == slots.parts.size()) {
    if (!part_.empty() || copy_->snapshot().replaced() >= slots.complete) return true;
    copy_->EndSlot();
    return false;
  }
  const SlotsMessage::Part& part = slots.parts[done_];
  const bool current = part.slot.value == copy_->snapshot().replaced();
  if (!copy_->snapshot().missing().Contains(part.slot) || (!part_.empty() && !current)) {
    return absl::InvalidArgumentError(absl::StrCat("slot ", part.slot.value, " out of turn"));
  }
  if (!current) {
    copy_->EndSlot();
    return false;
  }
  if (part_.size() + part.data.size() > kMostReceivedBytes) {
    return absl::ResourceExhaustedError(
        absl::StrCat("a piece of slot ", part.slot.value, " is too large"));
  }
  copy_->snapshot().BeginSlot();
  part_ += part.data;
  if (part.last) copy_->ReplaceNext({std::exchange(part_, {}), part.of_requests});
  ++done_;
  return false;
}

// A step ends with the first record that may be executed, since that may take long.
absl::Status CopyReceiver::AppendSome(std::string_view records) {
  done_ += copy_->AppendRun(records.substr(done_));
  if (done_ == records.size()) return absl::OkStatus();
  BytesReader in(records.substr(done_));
  const RecordView record = in.WholeRecord();
  if (!in.ok()) return absl::InvalidArgumentError("an entry is malformed");
  const std::string_view encoded = records.substr(done_, records.size() - done_ - in.rest().size());
  done_ += encoded.size();
  if (copy_->snapshot().deferred_bytes() > kMostDeferredBytes) {
    return absl::ResourceExhaustedError("too many entries wait for the end of their slot");
  }
  if (copy_->Append(record, encoded)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("entry ", record.at.offset, " does not follow ", copy_->log().end().offset));
}

absl::StatusOr<bool> CopyReceiver::On(RecordsMessage& records) {
  if (!begun_) return absl::InvalidArgumentError("entries before the beginning");
  if (done_ == 0) CLUSTERKIT_RETURN_IF_ERROR(Follow(records.term));

  // A leader that has failed a change writes records that do not fit a copy which has executed it.
  // That leader gives up when it hears so, unless it has not waited for this copy.
  if (copy_->machine().failed().doubts()) {
    const Position end = copy_->log().end();
    if (copy_->whole() && end.term == records.term && end.offset > records.safe) return true;
    return absl::AbortedError("this copy has executed what its leader has failed");
  }
  if (done_ < records.records.bytes.size()) {
    CLUSTERKIT_RETURN_IF_ERROR(AppendSome(records.records.bytes));
    return false;
  }
  if (!records.digests.Empty()) {
    copy_->comparison().Compare(std::move(records.digests));
    copy_->ApplyUpTo(copy_->log().applied().offset);
  }
  safe_ = std::max(safe_, records.safe);
  if (records.probe != 0) {
    probe_ = records.probe;
    probe_offset_ = records.safe;
  }
  // A stream that has begun with a snapshot has not told where the leader's log ends.
  if (!verified_at_ && safe_ > 0) verified_at_ = safe_;
  return true;
}

}  // namespace clusterkit
