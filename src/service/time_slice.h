// How long the service may hold the loop for work that can wait.

#ifndef CLUSTERKIT_SERVICE_TIME_SLICE_H_
#define CLUSTERKIT_SERVICE_TIME_SLICE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>

#include "absl/time/time.h"
#include "clusterkit/time.h"

namespace clusterkit {

// Snapshots and the catching up of a replica stop when their time slice is over, and go on after
// the loop has served heartbeats and clients.
class TimeSlice {
 public:
  static constexpr absl::Duration kLength = absl::Milliseconds(2);
  static constexpr absl::Duration kForRequests = absl::Milliseconds(10);

  // A slice that never ends.
  TimeSlice() = default;
  // A slice that begins now. `clock` outlives the slice.
  explicit TimeSlice(const std::function<Instant()>* clock)
      : clock_(clock), end_((*clock)() + kLength) {}
  // A slice that leaves no time at all.
  static TimeSlice Spent() {
    TimeSlice slice;
    slice.end_ = Instant::InfinitePast();
    return slice;
  }

  bool Over() const {
    return clock_ != nullptr ? (*clock_)() >= end_ : end_ == Instant::InfinitePast();
  }

  // For steps of which many take less time than a look at the clock. While steps are that quick,
  // the clock is read after every second and then every fourth.
  class Steps {
   public:
    explicit Steps(const TimeSlice& slice) : slice_(slice) {}  // `slice` outlives this.

    // Call it after each step.
    bool Over() {
      if (slice_.clock_ == nullptr) return slice_.Over();
      if (--left_ > 0) return false;
      const Instant now = (*slice_.clock_)();
      stride_ = now < looked_ + kQuick ? std::min(2 * stride_, kLongestStride) : 1;
      left_ = stride_;
      looked_ = now;
      return now >= slice_.end_;
    }

   private:
    static constexpr absl::Duration kQuick = absl::Microseconds(20);
    static constexpr int kLongestStride = 4;

    const TimeSlice& slice_;
    Instant looked_ = Instant::InfinitePast();
    int stride_ = 1, left_ = 1;
  };

 private:
  const std::function<Instant()>* clock_ = nullptr;
  Instant end_ = Instant::InfiniteFuture();
};

// A shard makes at least one call in its time slice, however slow that call is. So the shards of a
// process also share a limit for one pass of the loop, beyond which no further shard begins a
// slice.
//
// Admits() may be called on several threads at once.
class LoopPass {
 public:
  // Far below ServiceContext::LongestCall(), and above the quick slices of hundreds of shards,
  // whose copies would seem late if they were put off.
  static constexpr absl::Duration kLength = absl::Seconds(1);

  // The first call begins the pass.
  bool Admits(Instant now) {
    int64_t none = kNotBegun;
    began_ms_.compare_exchange_strong(none, absl::ToInt64Milliseconds(now.since_origin));
    return !Over(now);
  }
  bool Over(Instant now) const {
    const int64_t began = began_ms_;
    return began != kNotBegun && now.since_origin - absl::Milliseconds(began) >= kLength;
  }
  void End() { began_ms_ = kNotBegun; }

 private:
  static constexpr int64_t kNotBegun = INT64_MIN;
  std::atomic<int64_t> began_ms_ = kNotBegun;
};

// One shard's part in the passes of the loop. Thread-compatible.
class ShardTimeSlice {
 public:
  explicit ShardTimeSlice(LoopPass& pass) : pass_(pass) {}  // `pass` outlives this.

  // Whether the shard may work. If it may, that stays so until End().
  bool Take(Instant now) {
    if (taken_ || !pass_.Admits(now)) return taken_;
    taken_at_ = now;
    return taken_ = true;
  }
  void Seize(Instant now) {
    Take(now);
    taken_at_ = now;
    taken_ = true;
  }
  void End() { taken_ = false; }
  Instant taken_at() const { return taken_at_; }

 private:
  LoopPass& pass_;
  bool taken_ = false;
  Instant taken_at_ = Instant::InfinitePast();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_TIME_SLICE_H_
