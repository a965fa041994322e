// Which saves are wanted, under way, and durable.

#ifndef CLUSTERKIT_MEMBERSHIP_SAVES_H_
#define CLUSTERKIT_MEMBERSHIP_SAVES_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>

#include "absl/time/time.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"

namespace clusterkit {

// Before a save that nothing waits for, in a large cluster. The state lists all nodes, so saves
// then take the same share of a second at any size.
inline absl::Duration SavePause(size_t nodes, const Options& options) {
  return std::min(absl::Milliseconds(2) * nodes, options.node_timeout / 4);
}

class Saves {
 public:
  // A save that nothing waits for is put off by so much, because the state is large. `soon_too`:
  // also one of WantSoon().
  void SetPause(absl::Duration pause, bool soon_too) {
    pause_ = pause;
    pauses_soon_ = soon_too;
  }
  // A save that was put off begins now.
  void Hurry() { wanted_ = wanted_ || put_off_; }

  // `sync`: what rests on the state as it is now waits until that is durable.
  void Want(bool sync) {
    if (!sync && PutOff()) return;
    wanted_ = true;
    wanted_sync_ = wanted_sync_ || sync;
  }
  // Nothing waits, but the state as it is now is to be durable soon. Waiting for the disk is what a
  // save costs, so changes that follow each other closely share one synced save.
  void WantSoon(Instant now) {
    if (pauses_soon_ && PutOff()) return;
    wanted_ = true;
    sync_at_latest_ = std::min(sync_at_latest_, now + kAtLatest);
    sync_at_ = std::min(now + kQuiet, sync_at_latest_);
  }
  void WantNone() {
    wanted_ = put_off_ = false;
    sync_at_ = sync_at_latest_ = Instant::InfiniteFuture();
  }
  // When OnTime is to be called.
  Instant sync_at() const { return sync_at_; }
  void OnTime(Instant now) {
    if (sync_at_ <= now) Want(/*sync=*/true);
  }

  struct Next {
    uint64_t number;
    bool sync;
  };
  // The save that is to begin now. One that is not synced is followed by one that is: what may be
  // forgotten in a power cut is never old.
  std::optional<Next> Take(Instant now) {
    if (put_off_) {
      sync_at_latest_ = std::min(sync_at_latest_, now + pause_);
      sync_at_ = std::min(sync_at_, sync_at_latest_);
    }
    if (!wanted_) return std::nullopt;
    const Next next{++last_, wanted_sync_};
    if (wanted_sync_) {
      syncs_.push_back(last_);
      sync_at_ = sync_at_latest_ = Instant::InfiniteFuture();
    } else {
      sync_at_latest_ = std::min(sync_at_latest_, now + kForgetAtMost);
      sync_at_ = std::min(sync_at_, sync_at_latest_);
    }
    wanted_ = wanted_sync_ = put_off_ = false;
    return next;
  }
  uint64_t next() const { return last_ + 1; }
  void OnSaved(uint64_t number) {
    for (; !syncs_.empty() && syncs_.front() <= number; syncs_.pop_front()) {
      durable_ = syncs_.front();
    }
  }

  // Whether what save `number` holds is durable.
  bool IsDurable(uint64_t number) const { return number <= durable_; }
  // Whether it will be when what waits now goes on.
  bool IsAwaited(uint64_t number) const {
    return IsDurable(number) || wanted_sync_ || (!syncs_.empty() && number <= syncs_.back());
  }
  // Something waits for a save.
  bool SyncPending() const { return wanted_sync_ || !syncs_.empty(); }

 private:
  static constexpr absl::Duration kQuiet = absl::Milliseconds(50);
  static constexpr absl::Duration kAtLatest = absl::Milliseconds(250);
  static constexpr absl::Duration kForgetAtMost = absl::Seconds(10);

  bool PutOff() {
    put_off_ = put_off_ || pause_ > absl::ZeroDuration();
    return pause_ > absl::ZeroDuration();
  }

  absl::Duration pause_;
  bool wanted_ = false, wanted_sync_ = false, put_off_ = false, pauses_soon_ = false;
  Instant sync_at_ = Instant::InfiniteFuture();
  Instant sync_at_latest_ = Instant::InfiniteFuture();
  uint64_t last_ = 0, durable_ = 0;
  std::deque<uint64_t> syncs_;  // Not done yet.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_SAVES_H_
