#include "server/busy_watch.h"

#include <utility>

namespace clusterkit {
namespace {

// Of a call within RunTogether(). Such calls are long enough for a look at the clock.
// NOLINTNEXTLINE(bugprone-throwing-static-initialization): the compiler initializes it.
constinit thread_local std::chrono::steady_clock::time_point call_began;

}  // namespace

BusyWatch::BusyWatch(std::function<void(absl::Duration)> on_busy) : on_busy_(std::move(on_busy)) {}

absl::Status BusyWatch::Start() {
  return thread_.Start("ck-busy", [this] { Watch(); });
}

BusyWatch::~BusyWatch() {
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
  }
  ends_.notify_one();
  thread_.Join();
}

void BusyWatch::Begin() {
  if (together_) {
    call_began = Clock::now();
    return;
  }
  call_.store(calls_ += 2, std::memory_order_release);
}

absl::Duration BusyWatch::End() {
  if (together_) return absl::FromChrono(Clock::now() - call_began);
  if ((call_.exchange(0, std::memory_order_acq_rel) & kWatched) == 0) return absl::ZeroDuration();
  const std::lock_guard lock(mutex_);
  return absl::FromChrono(Clock::now() - seen_at_);
}

void BusyWatch::RunTogether(absl::FunctionRef<void()> jobs) {
  Begin();
  together_ = true;
  jobs();
  together_ = false;
  End();
}

void BusyWatch::Watch() {
  constexpr std::chrono::milliseconds kBetweenLooks(50);
  std::unique_lock lock(mutex_);
  for (uint64_t seen = 0; !ends_.wait_for(lock, kBetweenLooks, [this] { return ended_; });) {
    uint64_t call = call_.load();
    const Clock::time_point now = Clock::now();
    if (std::exchange(seen, call | kWatched) != (call | kWatched)) seen_at_ = now;
    const Clock::duration held = now - ticked_at_.load();
    if (call != 0 && held >= 2 * kBetweenLooks && call_.compare_exchange_strong(call, seen))
      on_busy_(absl::FromChrono(held));
  }
}

}  // namespace clusterkit
