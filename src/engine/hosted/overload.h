// Whether a process gets more requests than it can execute.

#ifndef CLUSTERKIT_SRC_ENGINE_HOSTED_OVERLOAD_H_
#define CLUSTERKIT_SRC_ENGINE_HOSTED_OVERLOAD_H_

#include <utility>

#include "absl/time/time.h"
#include "clusterkit/time.h"

namespace clusterkit::record {

// Under overload, healthy disks stand still now and then, and the loss of a copy or a primary would
// only add work. So the rules that judge copies are more patient. A queue that does not move shows
// a fault, and a node that has just become slow is found before the overload has lasted.
//
// Thread-compatible.
class Overload {
 public:
  // Some waiting requests of a shard were executed at that time, and others had to wait on.
  void OnQueueMoved(Instant at) {
    if (at <= last_) return;
    if (at - std::exchange(last_, at) >= kLongestGap) first_ = at;
    if (at - first_ >= kToBegin) until_ = at + kToEnd;
  }
  bool Lasts(Instant now) const { return now < until_; }

 private:
  static constexpr absl::Duration kLongestGap = absl::Milliseconds(500);
  static constexpr absl::Duration kToBegin = absl::Seconds(1);
  // The longest standstill that is borne, and the time to begin again.
  static constexpr absl::Duration kToEnd = absl::Seconds(3);

  Instant first_, last_ = Instant::InfinitePast(), until_ = Instant::InfinitePast();
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_ENGINE_HOSTED_OVERLOAD_H_
