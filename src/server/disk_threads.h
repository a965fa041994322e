// Threads that wait for the disks of state machines.

#ifndef CLUSTERKIT_SERVER_DISK_THREADS_H_
#define CLUSTERKIT_SERVER_DISK_THREADS_H_

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "clusterkit/event_loop.h"

namespace clusterkit {

// libuv's pool has four threads, and saves the state file. Shards that sync at the same time share
// the work of the file system, and a data disk that hangs must not hold up the node's vote.
class DiskThreads {
 public:
  // `loop` outlives this. `most` is clamped to between 1 and 256.
  DiskThreads(EventLoop& loop, int most) : loop_(loop), most_(std::clamp(most, 1, 256)) {}
  // Waits for all work, so that each wait that a state machine has returned is called.
  ~DiskThreads();

  // On the loop's thread. See Service::Ports::run_aside.
  void Run(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then);

 private:
  struct Job {
    absl::AnyInvocable<void()> work, then;
  };
  void Work();

  EventLoop& loop_;
  const size_t most_;
  std::vector<std::thread> threads_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<Job> jobs_;
  size_t idle_ = 0;
  bool ending_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_DISK_THREADS_H_
