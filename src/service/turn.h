// How long the service may hold the loop for work that can wait.

#ifndef CLUSTERKIT_SRC_SERVICE_TURN_H_
#define CLUSTERKIT_SRC_SERVICE_TURN_H_

#include <algorithm>
#include <functional>

#include "absl/time/time.h"
#include "clusterkit/time.h"

namespace clusterkit {

// Snapshots and the catching up of a replica stop when their turn is over, and go on after the loop
// has served heartbeats and clients.
class Turn {
 public:
  static constexpr absl::Duration kLength = absl::Milliseconds(2);
  static constexpr absl::Duration kForRequests = absl::Milliseconds(10);

  // A turn that never ends.
  Turn() = default;
  // A turn that begins now. `clock` outlives the turn.
  explicit Turn(const std::function<Instant()>* clock)
      : clock_(clock), end_((*clock)() + kLength) {}
  // A turn that leaves no time at all.
  static Turn Spent() {
    Turn turn;
    turn.end_ = Instant::InfinitePast();
    return turn;
  }

  bool Over() const {
    return clock_ != nullptr ? (*clock_)() >= end_ : end_ == Instant::InfinitePast();
  }

  // For steps of which many take less time than a look at the clock. While steps are that quick,
  // the clock is read after every second and then every fourth.
  class Steps {
   public:
    explicit Steps(const Turn& turn) : turn_(turn) {}  // `turn` outlives this.

    // Call it after each step.
    bool Over() {
      if (turn_.clock_ == nullptr) return turn_.Over();
      if (--left_ > 0) return false;
      const Instant now = (*turn_.clock_)();
      stride_ = now < looked_ + kQuick ? std::min(2 * stride_, kLongestStride) : 1;
      left_ = stride_;
      looked_ = now;
      return now >= turn_.end_;
    }

   private:
    static constexpr absl::Duration kQuick = absl::Microseconds(20);
    static constexpr int kLongestStride = 4;

    const Turn& turn_;
    Instant looked_ = Instant::InfinitePast();
    int stride_ = 1, left_ = 1;
  };

 private:
  const std::function<Instant()>* clock_ = nullptr;
  Instant end_ = Instant::InfiniteFuture();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_TURN_H_
