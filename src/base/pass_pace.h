// How often a service does housekeeping that looks at all nodes.

#ifndef CLUSTERKIT_SRC_BASE_PASS_PACE_H_
#define CLUSTERKIT_SRC_BASE_PASS_PACE_H_

#include <cstddef>

#include "absl/time/time.h"
#include "base/sweep.h"
#include "clusterkit/time.h"

namespace clusterkit {

// The pause grows with the cluster, so the work takes the same share of a second at any size.
class PassPace {
 public:
  // Whether to make a pass now. In a small cluster that is always so.
  bool Due(size_t nodes, Instant now) {
    if (nodes > kSlice && now - last_ < absl::Microseconds(500) * nodes) return false;
    last_ = now;
    return true;
  }

 private:
  Instant last_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_PASS_PACE_H_
