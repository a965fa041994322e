// The delay that an observer has learnt to expect of a node.

#ifndef CLUSTERKIT_HEALTH_LATENESS_H_
#define CLUSTERKIT_HEALTH_LATENESS_H_

#include <algorithm>
#include <array>
#include <utility>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "health/thresholds.h"

namespace clusterkit::health {

// The second greatest delay of the last minute or so. One pause is an accident, and two are a
// habit.
//
// Thread-compatible.
class Lateness {
 public:
  void Add(absl::Duration delay, Instant now) {
    if (now - recent_from_ >= kLatenessWindow) {
      earlier_ = std::exchange(recent_, {});
      if (now - recent_from_ >= 2 * kLatenessWindow) earlier_ = {};
      recent_from_ = now;
    }
    if (delay > kLongestLateness) return;
    recent_[1] = std::max(recent_[1], delay);
    if (recent_[1] > recent_[0]) std::swap(recent_[0], recent_[1]);
  }
  absl::Duration value() const {
    return std::max({recent_[1], earlier_[1], std::min(recent_[0], earlier_[0])});
  }

 private:
  std::array<absl::Duration, 2> recent_ = {}, earlier_ = {};  // The greatest first.
  Instant recent_from_ = Instant::InfinitePast();
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_LATENESS_H_
