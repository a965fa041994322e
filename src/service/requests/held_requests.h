// Requests that wait for a leader, or for room at the leader.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_HELD_REQUESTS_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_HELD_REQUESTS_H_

#include <cstddef>
#include <deque>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "service/requests/request.h"

namespace clusterkit {

// A client may send a request before the last one was answered. So no request overtakes another one
// for the same slot: whoever finds Has() true adds the request here. Only a read that any copy may
// answer goes ahead, because in an outage the others wait in vain.
//
// Thread-compatible. The caller keeps the limits.
class HeldRequests {
 public:
  size_t size() const { return requests_.size(); }
  size_t bytes() const { return bytes_; }
  bool Has(SlotId slot) const { return by_slot_.contains(slot); }

  void Add(Request request);
  // Offers the requests in their order to `take`, which returns false for one that has to wait.
  // After such a one, `ends` says whether all others would, too. `take` may call Add() and
  // TakeDue().
  void Retry(absl::FunctionRef<bool(Request&)> take, absl::FunctionRef<bool()> ends);
  // Removes the requests that are over: see Request::IsOver().
  std::vector<Request> TakeDue(Instant now, absl::Duration grace = absl::ZeroDuration());

 private:
  void Release(SlotId slot, size_t bytes);

  std::deque<Request> requests_;
  size_t bytes_ = 0;
  absl::btree_map<SlotId, int> by_slot_;  // How many requests are held for each.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_HELD_REQUESTS_H_
