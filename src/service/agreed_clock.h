// The wall clock of a process, as far as the clocks of its peers do not contradict it.

#ifndef CLUSTERKIT_SRC_SERVICE_AGREED_CLOCK_H_
#define CLUSTERKIT_SRC_SERVICE_AGREED_CLOCK_H_

#include <map>
#include <optional>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// The time is the median of the own clock and those of the peers, give or take kTolerance. With an
// even number of clocks, the course of the time so far breaks the tie. Each clock is kept as its
// origin: what it read when the monotonic clock was zero.
//
// Thread-compatible.
class AgreedClock {
 public:
  static constexpr absl::Duration kTolerance = absl::Seconds(1);
  static constexpr size_t kMostPeers = 64;

  // A reading of a peer's clock. It may have waited anywhere on its way, also for this process.
  struct Sample {
    absl::Time time;
    // By the monotonic clock here, the peer has read its clock since then. A moment in the future
    // means that the age is not known: such a sample is ignored.
    Instant not_before;
  };

  void Hear(const NodeId& peer, const Sample& sample, absl::Time own, Instant now);
  void Tick(absl::Time own, Instant now);
  absl::Time Time(absl::Time own, Instant now) const;
  bool has_peers() const { return !peers_.empty(); }
  // See ServiceReport::clock_error.
  absl::Duration error() const { return error_; }

 private:
  struct Peer {
    absl::Time origin;
    Instant heard;
  };
  void FindMedian(absl::Time own, Instant now);

  std::map<NodeId, Peer> peers_;
  std::optional<absl::Time> course_;
  bool guessed_ = false;  // Two clocks have differed from the start, and no third has decided.
  // The own origin is the median if it lies between these two.
  absl::Time least_ = absl::InfinitePast(), greatest_ = absl::InfiniteFuture();
  absl::Duration error_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_AGREED_CLOCK_H_
