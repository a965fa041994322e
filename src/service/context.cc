#include "service/context.h"

#include <string>
#include <utility>

#include "absl/status/status.h"

#include "absl/strings/str_cat.h"
#include "service/wall_time.h"

namespace clusterkit {

std::string ServiceContext::TooManyWait() const {
  return absl::StrCat("too many requests wait: the limit is ", options_.max_waiting,
                      " of them, or ", options_.max_waiting_bytes,
                      " bytes (ServiceOptions::max_waiting, max_waiting_bytes)");
}

void ServiceContext::HearTime(const NodeId& copy, uint64_t time) {
  if (time == 0 || !ports_.wall_clock) return;
  // A process has one clock, however many copies it holds.
  const ShardMembers::Replica* replica = control().assignment()->Find(copy);
  if (replica != nullptr)
    process_->clock.Hear(replica->process, TimeOf(time), OwnWallTime(), Now());
}

void ServiceContext::Say(const absl::Status& notice) {
  constexpr absl::Duration kNewAfter = absl::Minutes(1);
  constexpr size_t kMostRemembered = 64;
  if (!options_.on_notice) return;
  const Instant now = Now();
  std::erase_if(said_, [&](const auto& said) { return now - said.second > kNewAfter; });
  std::string text(notice.message());
  if (said_.size() >= kMostRemembered && !said_.contains(text)) return;
  if (said_.insert_or_assign(std::move(text), now).second) options_.on_notice(notice);
}

}  // namespace clusterkit
