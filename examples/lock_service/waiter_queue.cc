#include "waiter_queue.h"

#include <algorithm>
#include <sstream>

#include "absl/strings/str_cat.h"

namespace lock_service {

// The text is the time of the last roll call, and then a line "HOLDER END LEASE" for each waiter.
WaiterQueue::WaiterQueue(std::string_view text) {
  std::istringstream in{std::string(text)};
  in >> called_at_;
  for (Waiter waiter; in >> waiter.holder >> waiter.end >> waiter.lease;)
    waiters_.push_back(waiter);
}

std::string WaiterQueue::Encode() const {
  std::string text = absl::StrCat(called_at_);
  for (const Waiter& waiter : waiters_)
    absl::StrAppend(&text, "\n", waiter.holder, " ", waiter.end, " ", waiter.lease);
  return text;
}

WaiterQueue::Place WaiterQueue::PlaceIn(std::string_view text, std::string_view holder) {
  const std::string start = "\n" + std::string(holder) + " ";
  const size_t at = text.find(start);
  if (at == std::string_view::npos) return Place::kNone;
  return text.substr(at + start.size()).starts_with("0 ") ? Place::kWaits : Place::kCalled;
}

bool WaiterQueue::Join(std::string_view holder, int64_t lease, int64_t now) {
  if (holder.size() > kMaxHolderBytes) return false;
  const auto known = std::ranges::find(waiters_, holder, &Waiter::holder);
  if (known != waiters_.end()) {
    known->lease = lease;
    known->end = 0;
    return true;
  }
  if (waiters_.size() >= kMaxWaiters) DropDead(now);
  if (waiters_.size() < kMaxWaiters) {
    waiters_.push_back({std::string(holder), lease});
    return true;
  }
  // The queue may be full of dead waiters. A roll call costs each living one a write, so refused
  // callers cause only one a minute.
  if (now - called_at_ >= 60'000) CallRoll(now);
  return false;
}

void WaiterQueue::Leave(std::string_view holder) {
  std::erase_if(waiters_, [&](const Waiter& waiter) { return waiter.holder == holder; });
}

void WaiterQueue::CallRoll(int64_t now) {
  called_at_ = now;
  for (Waiter& waiter : waiters_) {
    if (waiter.end == 0) waiter.end = now + waiter.lease;
  }
}

std::optional<WaiterQueue::Turn> WaiterQueue::Pop(int64_t now) {
  DropDead(now);
  if (waiters_.empty()) return std::nullopt;
  const Waiter first = waiters_.front();
  waiters_.erase(waiters_.begin());
  return Turn{first.holder, first.end != 0 ? first.end : now + first.lease};
}

void WaiterQueue::DropDead(int64_t now) {
  std::erase_if(waiters_,
                [&](const Waiter& waiter) { return waiter.end != 0 && waiter.end <= now; });
}

}  // namespace lock_service
