// A clock that leaves out the pauses of its own process.

#ifndef CLUSTERKIT_HEALTH_RUNNING_CLOCK_H_
#define CLUSTERKIT_HEALTH_RUNNING_CLOCK_H_

#include <algorithm>
#include <utility>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "health/thresholds.h"

namespace clusterkit::health {

// While a process does not run, the answers of its peers wait unread. That time must count against
// nobody. A gap between two ticks that exceeds `longest_step` is such a pause.
//
// Thread-compatible.
class RunningClock {
 public:
  explicit RunningClock(Instant now, absl::Duration longest_step = kLongestTick)
      : longest_step_(longest_step), ticked_(now) {}

  // Returns for how long the process has run since the last tick.
  absl::Duration Tick(Instant now) {
    resumed_ = ResumedAt(now);
    gap_ = now - std::exchange(ticked_, now);
    if (gap_ >= kSampleValidity) woke_ = now;
    return std::min(gap_, longest_step_);
  }
  // When the last pause ended. A process may wake up and work before its next tick.
  Instant ResumedAt(Instant now) const { return now - ticked_ > longest_step_ ? now : resumed_; }
  // A long pause has just ended. Messages have waited unread, so samples are older than they seem.
  bool HasJustWoken(Instant now) const {
    return now - ticked_ >= kSampleValidity || now - woke_ < kSampleValidity;
  }
  // The time between the last two ticks, pauses included.
  absl::Duration gap() const { return gap_; }

  // For an observer that sleeps until a deadline instead of ticking: the length of the pause that
  // has kept the observer from that deadline, or zero.
  static absl::Duration PauseAfter(Instant deadline, Instant now) {
    return now <= deadline + kTimerSlack ? absl::ZeroDuration() : now - deadline;
  }

 private:
  absl::Duration longest_step_, gap_;
  Instant ticked_, resumed_ = Instant::InfinitePast(), woke_ = Instant::InfinitePast();
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_RUNNING_CLOCK_H_
