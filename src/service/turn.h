// How long the service may hold the loop for work that can wait.

#ifndef CLUSTERKIT_SRC_SERVICE_TURN_H_
#define CLUSTERKIT_SRC_SERVICE_TURN_H_

#include <functional>

#include "absl/time/time.h"
#include "clusterkit/time.h"

namespace clusterkit {

// Snapshots and the catching up of a replica stop when their turn is over, and go on after the loop
// has served heartbeats and clients.
class Turn {
 public:
  static constexpr absl::Duration kLength = absl::Milliseconds(2);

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

 private:
  const std::function<Instant()>* clock_ = nullptr;
  Instant end_ = Instant::InfiniteFuture();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_TURN_H_
