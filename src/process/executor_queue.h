// The calls of a Group's handlers on the executor of the program.

#ifndef CLUSTERKIT_PROCESS_EXECUTOR_QUEUE_H_
#define CLUSTERKIT_PROCESS_EXECUTOR_QUEUE_H_

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"

namespace clusterkit {

// Runs calls one at a time and in their order, however many threads the executor has. While there
// is no call, an empty one goes out now and then, which shows whether the executor still runs.
// Thread-safe. It lives in a shared_ptr, because the executor may run a task after the Group's end.
class ExecutorQueue : public std::enable_shared_from_this<ExecutorQueue> {
 public:
  using Executor = std::function<void(absl::AnyInvocable<void()>)>;
  using Warn = std::function<void(const absl::Status&)>;

  // After Close(), `warn` is called only while its `keep` lives.
  ExecutorQueue(Executor executor, absl::Duration timeout, Warn warn)
      : executor_(std::move(executor)), timeout_(timeout), warn_(std::move(warn)) {}

  // Only the member's thread calls these two. `name` is that of the handler, for warnings.
  void Post(const char* name, absl::AnyInvocable<void()>&& call);
  // False from the moment at which the executor has stood still for the timeout, until it has run
  // all calls.
  bool KeepsUp();

  bool IsCurrent();  // Whether this thread is in a call.
  // No further call begins. Waits for the call in hand, for `patience` at most, unless the caller
  // is that call. `keep` lives until that call has returned.
  void Close(std::shared_ptr<void> keep, absl::Duration patience);

 private:
  using Clock = std::chrono::steady_clock;
  struct Call {
    const char* name;
    absl::AnyInvocable<void()> run;
  };

  void Schedule(std::unique_lock<std::mutex> lock);
  void RunSome();

  const Executor executor_;
  const absl::Duration timeout_;
  const Warn warn_;

  std::mutex mutex_;  // Guards the rest.
  std::condition_variable idle_;
  std::deque<Call> calls_;
  Clock::time_point progress_;  // When the task was given out, or its last call ended.
  std::thread::id runner_;      // Of the call in hand.
  bool scheduled_ = false, behind_ = false, closed_ = false;
  std::shared_ptr<void> keep_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_EXECUTOR_QUEUE_H_
