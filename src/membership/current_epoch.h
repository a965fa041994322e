// The greatest epoch that this node has met.

#ifndef CLUSTERKIT_MEMBERSHIP_CURRENT_EPOCH_H_
#define CLUSTERKIT_MEMBERSHIP_CURRENT_EPOCH_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

class CurrentEpoch {
 public:
  // The most by which a peer can raise the epoch at once.
  static constexpr uint64_t kStep = uint64_t{1} << 32;

  Epoch value() const { return value_; }
  void Reset() { value_ = Epoch{}; }
  void Adopt(Epoch epoch) { value_ = std::max(value_, epoch); }

  // As Adopt, for an epoch that a peer shows. Damage or malice may show any, and must not use up
  // the epochs of the cluster. So each node follows in steps of at most kStep, one in each
  // `interval`. All nodes do, so that no node is ever more than a few steps ahead of those that
  // hear it.
  void Follow(Epoch shown, absl::Duration interval, Instant now);

 private:
  Epoch value_;
  Epoch in_reach_;  // By following peers, until `next_step_`.
  Instant next_step_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_CURRENT_EPOCH_H_
