#include "service/context.h"

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "service/wall_time.h"

namespace clusterkit {

std::string ServiceContext::TooManyWait() const {
  return absl::StrCat("too many requests wait: the limit is ", options_.max_waiting,
                      " of them, or ", options_.max_waiting_bytes,
                      " bytes (ServiceOptions::max_waiting, max_waiting_bytes)");
}

void ServiceContext::HearTime(const NodeId& node, uint64_t time, Instant not_before) {
  if (time == 0 || !ports_.wall_clock) return;
  if (control().assignment()->Find(node) != nullptr)
    process_->clock.Hear(node, {TimeOf(time), not_before}, OwnWallTime(), Now());
}

void ServiceContext::Say(const absl::Status& notice) {
  if (options_.on_notice && said_.Passes(std::string(notice.message()), Now()))
    GuardedCall(options_.on_notice, notice).IgnoreError();  // There is nobody else to tell.
}

}  // namespace clusterkit
