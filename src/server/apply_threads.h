// Threads on which the state machines of a node of a service execute at the same time.

#ifndef CLUSTERKIT_SERVER_APPLY_THREADS_H_
#define CLUSTERKIT_SERVER_APPLY_THREADS_H_

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>

#include "absl/functional/function_ref.h"
#include "adapters/os/thread.h"

namespace clusterkit {

// The caller takes jobs, too, so it never waits for a thread that has not begun one, and needs
// none if the system gives none.
class ApplyThreads {
 public:
  // `most` counts the caller's thread, and is clamped to between 1 and 256.
  explicit ApplyThreads(int most) : most_(std::clamp(most, 1, 256)) {}
  ~ApplyThreads();

  // For one thread at a time. See Service::Ports::run_together.
  void Run(size_t count, absl::FunctionRef<void(size_t)> job);

 private:
  void Help();
  // Runs jobs until none is left to begin.
  void Work(std::unique_lock<std::mutex>& lock);

  const size_t most_;
  std::deque<os::Thread> helpers_;
  std::mutex mutex_;  // Guards all that follows.
  std::condition_variable begin_, end_;
  const absl::FunctionRef<void(size_t)>* job_ = nullptr;
  size_t count_ = 0, begun_ = 0, ended_ = 0;
  bool ending_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_APPLY_THREADS_H_
