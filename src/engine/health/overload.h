// Whether the shards of a process get more requests than they can execute.

#ifndef CLUSTERKIT_SRC_ENGINE_HEALTH_OVERLOAD_H_
#define CLUSTERKIT_SRC_ENGINE_HEALTH_OVERLOAD_H_

#include <algorithm>
#include <utility>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "engine/health/thresholds.h"

namespace clusterkit::health {

// Under overload, healthy disks stand still now and then, and the loss of a copy or a primary would
// only add work. So the rules that judge copies are more patient. A queue that does not move shows
// a fault, and a node that has just become slow is mostly found before the overload has lasted.
//
// A flood of large writes makes disks stand still within its first second. So while much work is
// pending, a single move of a queue shows overload.
//
// Clients soon have all their open requests waiting at the slowest primary, and the queues of the
// other nodes run empty. So the queue of a shard counts at each node that has a copy of the shard.
//
// Thread-compatible.
class Overload {
 public:
  // Some waiting requests of a shard were executed at that time, and others had to wait on.
  void OnQueueMoved(Instant at) {
    if (at <= last_) return;
    if (at - std::exchange(last_, at) >= kLongestQueueGap) first_ = at;
    if (at - first_ >= kOverloadBegins) until_ = at + kOverloadEnds;
  }
  // See kPendingBytesOfOverload.
  void OnMuchPending(Instant now) {
    if (now - last_ < kLongestQueueGap) until_ = std::max(until_, last_ + kOverloadEnds);
  }
  // See IdleProbe::follows_burst(). This overload ends soon, so that it delays no failover.
  void OnBurst(Instant at) { burst_until_ = at + kLongestQueueGap; }
  bool IsShownByQueues(Instant now) const { return now < until_; }
  bool Lasts(Instant now) const { return IsShownByQueues(now) || now < burst_until_; }

 private:
  Instant first_, last_ = Instant::InfinitePast(), until_ = Instant::InfinitePast();
  Instant burst_until_ = Instant::InfinitePast();
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_SRC_ENGINE_HEALTH_OVERLOAD_H_
