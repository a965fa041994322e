// A thread whose start fails with a status, where std::thread would throw.

#ifndef CLUSTERKIT_ADAPTERS_OS_THREAD_H_
#define CLUSTERKIT_ADAPTERS_OS_THREAD_H_

#include <pthread.h>

#include <atomic>
#include <memory>
#include <optional>
#include <thread>
#include <tuple>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "adapters/os/shortage.h"

namespace clusterkit::os {

// The thread may destroy this object, as exit() does with a global one.
class Thread {
 public:
  Thread() = default;
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;
  ~Thread() { Join(); }

  // `name` is a literal of at most 15 bytes, for top and debuggers. The thread has the caller's
  // signal mask. ResourceExhausted: the system has no thread to give. REQUIRES: none is started.
  absl::Status Start(const char* name, absl::AnyInvocable<void()> body) {
    auto task = std::make_unique<Task>(Task{name, &id_, std::move(body)});
    pthread_t handle;
    if (const int error = pthread_create(&handle, nullptr, &Main, task.get())) {
      return NoThread(ErrorText(error));
    }
    std::ignore = task.release();  // The thread owns it.
    handle_ = handle;
    return absl::OkStatus();
  }

  // Waits for the end of the thread, if one was started. The thread itself cannot, and is detached.
  void Join() {
    if (!handle_) return;
    IsCurrent() ? pthread_detach(*handle_) : pthread_join(*handle_, nullptr);
    handle_.reset();
    id_ = std::thread::id();
  }

  bool IsCurrent() const { return id_ == std::this_thread::get_id(); }  // For any thread.

 private:
  struct Task {
    const char* name;
    std::atomic<std::thread::id>* id;
    absl::AnyInvocable<void()> body;
  };

  static void* Main(void* given) {
    const std::unique_ptr<Task> task(static_cast<Task*>(given));
    pthread_setname_np(pthread_self(), task->name);
    *task->id = std::this_thread::get_id();
    task->body();
    return nullptr;
  }

  std::optional<pthread_t> handle_;
  std::atomic<std::thread::id> id_;
};

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_ADAPTERS_OS_THREAD_H_
