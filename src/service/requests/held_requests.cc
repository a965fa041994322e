#include "service/requests/held_requests.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/container/btree_set.h"
#include "base/check.h"

namespace clusterkit {

void HeldRequests::Add(Request request) {
  ++by_slot_[request.slot];
  bytes_ += request.data.size();
  requests_.push_back(std::move(request));
}

void HeldRequests::Release(SlotId slot, size_t bytes) {
  const auto count = by_slot_.find(slot);
  CLUSTERKIT_CHECK(count != by_slot_.end() && bytes <= bytes_);
  bytes_ -= bytes;
  if (--count->second == 0) by_slot_.erase(count);
}

// A request that `take` adds waits for the next call, so that this one ends.
void HeldRequests::Retry(absl::FunctionRef<bool(Request&)> take, absl::FunctionRef<bool()> ends) {
  std::vector<Request> waiting;
  absl::btree_set<SlotId> blocked;
  for (size_t left = requests_.size(); left > 0 && !requests_.empty(); --left) {
    Request request = std::move(requests_.front());
    requests_.pop_front();
    const SlotId slot = request.slot;
    const size_t bytes = request.data.size();
    const bool overtakes = request.As<ReplicaRead>() != nullptr;
    if ((overtakes || !blocked.contains(slot)) && take(request)) {
      Release(slot, bytes);
      continue;
    }
    blocked.insert(slot);
    waiting.push_back(std::move(request));
    if (ends()) break;
  }
  std::move(waiting.rbegin(), waiting.rend(), std::front_inserter(requests_));
}

std::vector<Request> HeldRequests::TakeDue(Instant now, absl::Duration grace) {
  std::vector<Request> due;
  std::erase_if(requests_, [&](Request& request) {
    if (!request.IsOver(now, grace)) return false;
    Release(request.slot, request.data.size());
    due.push_back(std::move(request));
    return true;
  });
  return due;
}

}  // namespace clusterkit
