#include "controller/failover/progress_watch.h"

#include <algorithm>
#include <utility>

namespace clusterkit::health {

ProgressWatch::Obstacle ProgressWatch::Find(const Work& work, const Standing& standing,
                                            Instant now) const {
  if (work.checks_restart) return Obstacle::kNone;
  if (!standing.leased && !standing.lease_due && now - elected_ < options_.node_timeout &&
      !standing.set_waits)
    return Obstacle::kNone;
  if (!standing.leased || standing.set_waits) return Obstacle::kVoters;
  if (!work.leads) return Obstacle::kNotLeading;
  if (work.synced == synced_ && work.synced_elsewhere > work.synced && !work.throttled)
    return Obstacle::kDisk;
  if (work.reached < progressed_ || work.too_few) return Obstacle::kReplicas;
  return work.split_stands ? Obstacle::kSplit : Obstacle::kNone;
}

ProgressWatch::Obstacle ProgressWatch::Judge(const Work& work, const Standing& standing,
                                             Instant now) {
  const absl::Duration passed = clock_.Tick(now);
  awaits_target_ = {};
  if (std::exchange(term_, standing.term) != standing.term) {
    elected_ = now;
    progressed_ = now - passed;
    serves_ = term_;
    begins_ = true;
    stalled_ = absl::ZeroDuration();
  }
  const Obstacle obstacle = Find(work, standing, now);
  if (std::exchange(synced_, work.synced) != work.synced) synced_at_ = now;
  const absl::Duration timeout = options_.StallTimeout();
  const bool shares_disk = now - work.disk_hung < kStallsOfSharedDisk * timeout &&
                           work.disk_hung - synced_at_ >= timeout;
  if (obstacle == Obstacle::kNone && !shares_disk) {
    usual_.Add(work.overloaded ? std::min(stalled_, timeout) : stalled_, now);
    begins_ = begins_ && !(work.leads && standing.leased);
    progressed_ = now;
    stalled_ = absl::ZeroDuration();
    serves_ = term_;
    return obstacle;
  }
  stalled_ += passed;
  const bool borne = stalled_ < StallLimit(options_, work.overloaded) &&
                     (obstacle == Obstacle::kDisk || obstacle == Obstacle::kReplicas);
  const absl::Duration limit =
      timeout * (begins_ ? kStallsOfNewPrimary : 1) + kTimesUsualStall * usual_.value();
  const bool too_long = !borne && stalled_ >= limit;
  if (!too_long && !shares_disk) return Obstacle::kNone;
  serves_ = {};
  if (too_long && obstacle == Obstacle::kSplit) awaits_target_ = term_;
  return too_long && obstacle != Obstacle::kNone ? obstacle : Obstacle::kNodesDisk;
}

}  // namespace clusterkit::health
