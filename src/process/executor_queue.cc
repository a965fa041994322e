#include "process/executor_queue.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "group/grant_dispatcher.h"

namespace clusterkit {

void ExecutorQueue::Post(const char* name, absl::AnyInvocable<void()>&& call) {
  std::unique_lock lock(mutex_);
  if (closed_) return;
  calls_.push_back({name, std::move(call)});
  if (!scheduled_) Schedule(std::move(lock));
}

void ExecutorQueue::Schedule(std::unique_lock<std::mutex> lock) {
  scheduled_ = true;
  progress_ = Clock::now();
  lock.unlock();
  const absl::Status thrown = CallHandler(
      "executor", [this] { executor_([self = shared_from_this()] { self->RunSome(); }); });
  if (thrown.ok()) return;
  lock.lock();
  scheduled_ = false;
  behind_ = true;
  if (!closed_) warn_(thrown);
}

bool ExecutorQueue::KeepsUp() {
  constexpr absl::Duration kBetweenProbes = absl::Milliseconds(250);
  std::unique_lock lock(mutex_);
  const absl::Duration still = absl::FromChrono(Clock::now() - progress_);
  const bool keeps_up = !behind_ && (!scheduled_ || still < timeout_);
  if (!scheduled_ && !closed_ && still >= kBetweenProbes) {
    Schedule(std::move(lock));
  } else if (!keeps_up && !std::exchange(behind_, true)) {
    lock.unlock();
    warn_(absl::DeadlineExceededError(absl::StrCat(
        "this member gives up its slots until its executor runs again, which has stood still for ",
        absl::FormatDuration(timeout_),
        ": find what blocks it, or raise Group::Options::handler_timeout")));
  }
  return keeps_up;
}

// A task is short, so that the program's other work gets its turn.
void ExecutorQueue::RunSome() {
  std::unique_lock lock(mutex_);
  runner_ = std::this_thread::get_id();
  progress_ = Clock::now();
  const Clock::time_point end = progress_ + std::chrono::milliseconds(1);
  while (!calls_.empty() && !closed_ && progress_ < end) {
    Call call = std::move(calls_.front());
    calls_.pop_front();
    lock.unlock();
    const absl::Status thrown = CallHandler(call.name, std::move(call.run));
    if (!thrown.ok()) warn_(thrown);
    lock.lock();
    progress_ = Clock::now();
  }
  runner_ = {};
  idle_.notify_all();
  const std::shared_ptr<void> kept = std::move(keep_);  // It goes after the lock.
  if (!calls_.empty() && !closed_) return Schedule(std::move(lock));
  scheduled_ = behind_ = false;
  lock.unlock();
}

bool ExecutorQueue::IsCurrent() {
  const std::lock_guard lock(mutex_);
  return runner_ == std::this_thread::get_id();
}

void ExecutorQueue::Close(std::shared_ptr<void> keep, absl::Duration patience) {
  std::deque<Call> dropped;  // They go after the lock.
  std::unique_lock lock(mutex_);
  closed_ = true;
  dropped.swap(calls_);
  const auto is_idle = [this] { return runner_ == std::thread::id(); };
  patience = std::min(patience, absl::Hours(24 * 365));  // The clock must not overflow.
  if (runner_ == std::this_thread::get_id() ||
      !idle_.wait_for(lock, absl::ToChronoNanoseconds(patience), is_idle))
    keep_ = std::move(keep);
}

}  // namespace clusterkit
