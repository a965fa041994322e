#include "service/storage/failed_calls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"

namespace clusterkit {

bool FailedCalls::BlamesRequest(const absl::Status& error) {
  if (absl::IsInternal(error)) return absl::StartsWith(error.message(), "exception");
  return !absl::IsDataLoss(error) && !absl::IsUnavailable(error) &&
         !absl::IsResourceExhausted(error) && !absl::IsUnknown(error);
}

void FailedCalls::Doubt(SlotId slot, uint64_t offset) {
  doubted_.Add(slot);
  doubted_to_ = offset;
}

void FailedCalls::OnExecuted(SlotId slot, uint64_t offset) {
  Doubt(slot, offset);
  executed_ = true;
}

bool FailedCalls::HasUntried(uint64_t skipped) const {
  return !suspicious_.ok() && skipped > failed_after_;
}

void FailedCalls::OnCommit(uint64_t offset) {
  failed_after_ = std::max(failed_after_, offset);
  if (offset >= failed_to_) suspicious_ = absl::OkStatus();
  if (!doubts() || offset < doubted_to_) return;
  doubted_to_ = 0;
  doubted_ = SlotSet();
}

bool FailedCalls::IsUsual(const absl::Status& error, Instant now) {
  if (!BlamesRequest(error)) return false;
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

absl::Status FailedCalls::Judge(uint64_t succeeded) const {
  return succeeded > failed_after_ && succeeded <= failed_to_ ? error_ : absl::OkStatus();
}

}  // namespace clusterkit
