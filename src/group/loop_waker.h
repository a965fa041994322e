// Lets any thread wake a node's loop, also after the node is gone.

#ifndef CLUSTERKIT_GROUP_LOOP_WAKER_H_
#define CLUSTERKIT_GROUP_LOOP_WAKER_H_

#include <functional>
#include <mutex>
#include <utility>

namespace clusterkit {

// Thread-safe.
class LoopWaker {
 public:
  // Null: rings have no effect. When this returns, the former function does not run any more.
  void Connect(std::function<void()> wake) {
    const std::lock_guard lock(mutex_);
    wake_ = std::move(wake);
  }
  void Ring() {
    const std::lock_guard lock(mutex_);
    if (wake_) wake_();
  }

 private:
  std::mutex mutex_;
  std::function<void()> wake_;  // Guarded by `mutex_`.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_LOOP_WAKER_H_
