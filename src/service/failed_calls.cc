#include "service/failed_calls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"

namespace clusterkit {

bool FailedCalls::BlamesRequest(const absl::Status& error) {
  if (absl::IsInternal(error)) return absl::StartsWith(error.message(), "exception");
  return !absl::IsDataLoss(error) && !absl::IsUnavailable(error) &&
         !absl::IsResourceExhausted(error) && !absl::IsUnknown(error);
}

void FailedCalls::OnRestart(Doubt doubt, const SlotSet& recent, uint64_t committed,
                            uint64_t applied) {
  if (doubt == Doubt::kNone) return;
  doubt_ = doubt;
  differs_ = true;
  doubted_ = recent;
  if (doubt != Doubt::kFailedHere) return;
  failed_after_ = committed;
  failed_to_ = applied;
  error_ = absl::InternalError("before the restart it has failed a record that others have not");
}

void FailedCalls::OnCommit(uint64_t offset, Epoch term) {
  failed_after_ = std::max(failed_after_, offset);
  if (offset >= failed_to_) suspicious_ = absl::OkStatus();
  if (doubt_ == Doubt::kNone || differs_) return;
  if (doubt_ == Doubt::kFailedHere ? offset < failed_to_ : offset < applied_.offset) return;
  // A leader that goes on has not waited for this copy. A successor has tried the record itself.
  differs_ = doubt_ == Doubt::kSucceededHere && term == succeeded_in_;
  if (!differs_) EndDoubt();
}

void FailedCalls::EndDoubt() {
  doubt_ = Doubt::kNone;
  doubted_ = SlotSet();
}

void FailedCalls::OnLead() {
  differs_ = false;
  if (doubt_ == Doubt::kSucceededHere) EndDoubt();
}

bool FailedCalls::IsUsual(const absl::Status& error, Instant now) {
  Instant& until = usual_until_[static_cast<size_t>(error.code()) % usual_until_.size()];
  if (now < until) return true;
  until = now + absl::Seconds(1);
  return false;
}

void FailedCalls::OnFailed(uint64_t offset, absl::Status error) {
  if (failed_after_ >= failed_to_) failed_after_ = offset - 1;
  failed_to_ = offset;
  if (!BlamesRequest(error)) suspicious_ = error;
  error_ = std::move(error);
}

void FailedCalls::OnFailedChange(SlotId slot) {
  doubt_ = Doubt::kFailedHere;
  doubted_.Add(slot);
}

absl::Status FailedCalls::Judge(uint64_t succeeded) const {
  return succeeded > failed_after_ && succeeded <= failed_to_ ? error_ : absl::OkStatus();
}

bool FailedCalls::Takes(const Position& next, Epoch term, uint64_t committed) {
  if (doubt_ != Doubt::kSucceededHere) return true;
  const bool misfit = next.term == applied_.term;
  differs_ = differs_ || (misfit && term != applied_.term) ||
             (committed >= applied_.offset && term == succeeded_in_);
  return !misfit && !differs_;
}

void FailedCalls::OnSucceeded(SlotId slot, bool changes, Epoch term, bool whole) {
  succeeded_ = last_marked_.offset;
  succeeded_in_ = term;
  if (!changes) return;
  applied_ = last_marked_;
  differs_ = differs_ || !whole;
  doubt_ = Doubt::kSucceededHere;
  doubted_.Add(slot);
}

}  // namespace clusterkit
