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

bool FailedCalls::IsUsual(const absl::Status& error, Instant now) const {
  return error.code() == usual_ && now < usual_until_;
}

void FailedCalls::OnFailed(uint64_t offset, absl::Status error, bool doubts) {
  constexpr size_t kMostUncommitted = 1024;
  if (uncommitted_.size() == kMostUncommitted) uncommitted_.erase(uncommitted_.begin() + 1);
  uncommitted_.emplace_back(offset, std::move(error));
  if (doubts) doubt_ = offset;
}

absl::Status FailedCalls::OnTried(uint64_t offset, uint64_t succeeded, Instant now) {
  for (const auto& [failed, error] : uncommitted_) {
    if (failed == succeeded) return error;
    if (failed > offset || failed <= tried_) continue;
    tried_ = failed;
    usual_ = error.code();
    usual_until_ = now + absl::Seconds(1);
  }
  if (doubt_ && *doubt_ <= offset) doubt_.reset();
  return absl::OkStatus();
}

absl::Status FailedCalls::OnAlone() {
  for (const auto& [failed, error] : uncommitted_) {
    if (failed > tried_ && !BlamesRequest(error)) return error;
  }
  doubt_.reset();
  return absl::OkStatus();
}

void FailedCalls::OnCommit(uint64_t offset) {
  while (!uncommitted_.empty() && uncommitted_.front().first <= offset) uncommitted_.pop_front();
}

void FailedCalls::OnMarked(uint64_t offset, bool succeeded) {
  last_marked_ = offset;
  if (succeeded) succeeded_ = offset;
}

}  // namespace clusterkit
