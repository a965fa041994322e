// Threads that wait for disks on behalf of a loop.

#ifndef CLUSTERKIT_ADAPTERS_UV_BLOCKING_THREADS_H_
#define CLUSTERKIT_ADAPTERS_UV_BLOCKING_THREADS_H_

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "adapters/os/thread.h"

namespace clusterkit::uv {

// libuv's pool will not do: the host's own jobs may fill it, it aborts if it gets no threads, and
// it crashes a forked child at exit.
class BlockingThreads {
 public:
  // Has the loop run a function. Any thread calls it.
  using Post = std::function<void(absl::AnyInvocable<void() &&>)>;

  // Threads start when they are needed. `most` is clamped to between 1 and 256.
  BlockingThreads(int most, Post post) : most_(std::clamp(most, 1, 256)), post_(std::move(post)) {}
  // Waits for all work, so that each wait that a state machine has returned is called.
  ~BlockingThreads();

  // On the loop's thread. Runs `work`, and posts `then`. While the system gives no thread at all,
  // `work` runs within this call.
  void Run(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then);

 private:
  struct Job {
    absl::AnyInvocable<void()> work, then;
  };
  void Work();
  void Finish(Job job);

  const size_t most_;
  const Post post_;
  std::deque<os::Thread> threads_;
  std::mutex mutex_;  // Guards the rest.
  std::condition_variable wake_;
  std::deque<Job> jobs_;
  size_t idle_ = 0;
  bool ending_ = false;
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_BLOCKING_THREADS_H_
