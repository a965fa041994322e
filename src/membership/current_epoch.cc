#include "membership/current_epoch.h"

namespace clusterkit {

void CurrentEpoch::Follow(Epoch shown, absl::Duration interval, Instant now) {
  if (shown <= value_) return;
  if (now >= next_step_) {
    next_step_ = std::max(next_step_ + interval, now);
    in_reach_ = {value_.value + kStep};
  }
  Adopt(std::min(shown, in_reach_));
}

}  // namespace clusterkit
