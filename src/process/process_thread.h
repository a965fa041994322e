// The thread of a ServerThread or a Group.

#ifndef CLUSTERKIT_PROCESS_PROCESS_THREAD_H_
#define CLUSTERKIT_PROCESS_PROCESS_THREAD_H_

#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/os/origin.h"
#include "adapters/os/shortage.h"
#include "adapters/os/standard_files.h"
#include "adapters/os/thread.h"
#include "adapters/os/within_exit.h"
#include "adapters/uv/host_signals.h"
#include "adapters/uv/serving_thread.h"
#include "admin/log/sink.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/server/options.h"
#include "clusterkit/uv/uv.h"
#include "process/stop_signals.h"

namespace clusterkit {

// Runs a Server, or the process of a Group, on a thread of its own. ServerThread describes the
// functions. `Served` has loop(), Run() and Stop(), as Server does.
template <typename Served>
class ProcessThread {
 public:
  using Make = std::function<absl::StatusOr<std::unique_ptr<Served>>(const ServerOptions&)>;
  using Setup = std::function<void(Served&)>;
  using Task = absl::AnyInvocable<void(Served&)>;

  ~ProcessThread() {
    thread_.Join();
    if (waker_ >= 0) close(waker_);
  }

  // Keeps `self` if it gives up on a loop that stands still during exit().
  void Finish(const std::shared_ptr<ProcessThread>& self) {
    if (stops_ == 0) Stop();
    if (origin_.inherited() || !os::WithinExit()) return static_cast<void>(Wait());
    constexpr std::chrono::seconds kRound{1};
    std::unique_lock lock(mutex_);
    for (std::chrono::seconds still{0}; self_ == nullptr;) {
      answered_ = false;
      eventfd_write(waker_, 1);
      if (ended_.wait_for(lock, kRound, [this] { return exit_status_.has_value(); })) return;
      still = answered_ ? std::chrono::seconds(0) : still + kRound;
      if (still >= os::kPatienceAtExit) self_ = self;
    }
  }

  // Calls `make` on the new thread. Obeys ServerOptions::handle_signals.
  absl::Status Start(ServerOptions options, const Make& make, const Setup& setup) {
    if (std::exchange(options.handle_signals, false)) claim_.emplace();
    log_.emplace(options.service.on_notice, options.on_log, options.log_level);
    os::ReserveStandardFiles();
    waker_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (waker_ < 0) return os::CannotMake("an eventfd", errno);
    std::promise<absl::Status> started;
    std::future<absl::Status> status = started.get_future();
    CLUSTERKIT_RETURN_IF_ERROR(
        thread_.Start("ck-server", [&, started = std::move(started)]() mutable {
          uv::LeaveSignalsToHost();
          ServingThread::Current() = {this, &host_mask_};
          absl::StatusOr<std::unique_ptr<Served>> server = make(options);
          const absl::Status ready = server.ok() ? Prepare(**server, setup) : server.status();
          started.set_value(ready);
          if (ready.ok()) Serve(*std::move(server));
        }));
    return status.get();
  }

  // Only what a signal handler may do.
  void Stop() {
    static_assert(decltype(stops_)::is_always_lock_free);
    if (origin_.inherited()) return;
    const int saved = errno;
    ++stops_;
    eventfd_write(waker_, 1);
    errno = saved;
  }

  // The server cannot end while the calling thread waits.
  bool IsNeededHere() const {
    return !origin_.inherited() && ServingThread::Current().owner == this;
  }

  // Ends the server as soon as it can, and keeps `self` until then.
  void Abandon(std::shared_ptr<ProcessThread> self) {
    Stop();
    Stop();
    std::unique_lock lock(mutex_);
    self_ = std::move(self);
    // The caller's next step may be to destroy the state machines, so the loop must come to rest.
    if (!thread_.IsCurrent()) ended_.wait_for(lock, kTimeToRest, [this] { return closed_; });
  }

  int Wait() {
    if (origin_.inherited() || IsNeededHere()) return 1;
    std::unique_lock lock(mutex_);
    ended_.wait(lock, [this] { return exit_status_.has_value(); });
    return exit_status_.value_or(1);
  }

  absl::Status Post(Task task) {
    if (!task) return absl::InvalidArgumentError("the task is null");
    if (origin_.inherited()) {
      return absl::FailedPreconditionError(
          "this server belongs to the process that started it: start a new one after fork()");
    }
    const std::lock_guard lock(mutex_);
    if (closed_) return Ended();
    tasks_.push_back(std::move(task));
    if (tasks_.size() == 1) eventfd_write(waker_, 1);
    return absl::OkStatus();
  }

  absl::Status Call(Task task) {
    if (!task) return absl::InvalidArgumentError("the task is null");
    if (thread_.IsCurrent() && !origin_.inherited()) {
      if (server_ == nullptr) return Ended();
      const HostCall call;
      return RunGuarded("the task", task, *server_);
    }
    // The promise breaks when the posted task is destroyed, whether it has run or not.
    std::promise<void> alive;
    const std::future<void> gone = alive.get_future();
    absl::Status result = Ended();
    CLUSTERKIT_RETURN_IF_ERROR(Post([&task, &result, alive = std::move(alive)](Served& server) {
      result = RunGuarded("the task", task, server);
    }));
    gone.wait();
    return result;
  }

 private:
  // `what` names the program's function for the message.
  template <typename Function>
  static absl::Status RunGuarded(const char* what, Function& function, Served& server) {
    const absl::Status thrown = Guarded([&] {
      function(server);
      return absl::OkStatus();
    });
    if (thrown.ok()) return absl::OkStatus();
    return absl::InternalError(absl::StrCat(what, " has ended in an ", thrown.message()));
  }

  static absl::Status Ended() { return absl::FailedPreconditionError("the server has ended"); }

  absl::Status Prepare(Served& server, const Setup& setup) {
    if (const int error = uv_poll_init(server.loop(), &watch_, waker_)) {
      return os::CannotMake("a watch for the eventfd", -error);
    }
    watch_.data = this;
    uv_poll_start(&watch_, UV_READABLE, [](uv_poll_t* poll, int, int) {
      static_cast<ProcessThread*>(poll->data)->OnWake();
    });
    if (claim_) signals_.emplace(server.loop(), [this] { Stop(); });
    const HostCall call;
    absl::Status set_up = setup ? RunGuarded("the setup", setup, server) : absl::OkStatus();
    if (!set_up.ok()) CloseHandles();
    return set_up;
  }

  void CloseHandles() {
    uv_close(reinterpret_cast<uv_handle_t*>(&watch_), nullptr);
    signals_.reset();
  }

  void Serve(std::unique_ptr<Served> server) {
    server_ = server.get();
    const int exit_status = server->Run();
    CloseHandles();
    server_ = nullptr;
    TakeTasks(/*close=*/true);
    server.reset();  // Its loop has a last turn, which ends the closing of the handles.
    std::shared_ptr<ProcessThread> last;  // It goes after the lock.
    const std::lock_guard lock(mutex_);
    last = std::move(self_);
    exit_status_ = exit_status;
    ended_.notify_all();
  }

  void OnWake() {
    eventfd_t rings = 0;
    eventfd_read(waker_, &rings);
    // Read first, so that tasks which were posted before a Stop() run before it.
    const unsigned stops = stops_;
    if (std::vector<Task> tasks = TakeTasks(/*close=*/false); !tasks.empty()) {
      const HostCall call;
      for (Task& queued : tasks) {
        Task task = std::exchange(queued, nullptr);
        const absl::Status done = RunGuarded("a posted task", task, *server_);
        if (!done.ok()) log_->Warn(done);
      }
    }
    for (; stops_done_ != stops; ++stops_done_) server_->Stop();
  }

  std::vector<Task> TakeTasks(bool close) {
    const std::lock_guard lock(mutex_);
    closed_ = close;
    answered_ = true;
    if (close) ended_.notify_all();
    return std::exchange(tasks_, {});
  }

  static constexpr std::chrono::seconds kTimeToRest{1};

  const os::Origin origin_;
  const uv::HostMask host_mask_;
  std::optional<StopSignals::Claim> claim_;  // Empty: signals are left to the host.
  int waker_ =
      -1;  // An eventfd that wakes the loop. Unlike a handle of libuv it outlives the loop.
  std::atomic<unsigned> stops_ = 0;
  std::optional<LogSink> log_;  // From Start() on.
  // The server's thread alone uses these four.
  uv_poll_t watch_ = {};
  std::optional<StopSignals> signals_;
  Served* server_ = nullptr;
  unsigned stops_done_ = 0;

  std::mutex mutex_;  // Guards the next six.
  std::condition_variable ended_;
  std::vector<Task> tasks_;
  bool closed_ = false;
  bool answered_ = false;  // The loop has woken.
  std::optional<int> exit_status_;
  std::shared_ptr<ProcessThread> self_;  // Null unless abandoned.

  os::Thread thread_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_PROCESS_THREAD_H_
