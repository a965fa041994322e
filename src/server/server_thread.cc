#include "clusterkit/server/server_thread.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <future>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "clusterkit/uv/uv.h"
#include "uv/host_signals.h"

namespace clusterkit {

class ServerThread::Impl {
 public:
  ~Impl() {
    if (thread_.joinable()) {
      Finish();  // A handler may ask for the thread's id until then.
      thread_.join();
    }
    if (bell_ >= 0) close(bell_);
  }

  void Finish() {
    if (stops_ == 0) Stop();
    Wait();
  }

  absl::Status Start(ServerOptions options, const Make& make, const Setup& setup) {
    options.handle_signals = false;
    bell_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (bell_ < 0) {
      return absl::UnavailableError("eventfd: " + std::generic_category().message(errno));
    }
    std::promise<absl::Status> started;
    std::future<absl::Status> status = started.get_future();
    thread_ = std::thread([&, started = std::move(started)]() mutable {
      uv::LeaveSignalsToHost();
      absl::StatusOr<std::unique_ptr<Server>> server = make(options);
      if (server.ok() && setup) setup(**server);
      started.set_value(server.status());
      if (server.ok()) Serve(*std::move(server));
    });
    absl::Status result = status.get();
    if (!result.ok()) thread_.join();
    return result;
  }

  // Only what a signal handler may do.
  void Stop() {
    static_assert(decltype(stops_)::is_always_lock_free);
    const int saved = errno;
    ++stops_;
    eventfd_write(bell_, 1);
    errno = saved;
  }

  int Wait() {
    std::unique_lock lock(mutex_);
    ended_.wait(lock, [this] { return exit_status_.has_value(); });
    return exit_status_.value_or(1);
  }

  absl::Status Post(Task task) {
    if (!task) return absl::InvalidArgumentError("the task is null");
    const std::lock_guard lock(mutex_);
    if (closed_) return Ended();
    tasks_.push_back(std::move(task));
    if (tasks_.size() == 1) eventfd_write(bell_, 1);
    return absl::OkStatus();
  }

  absl::Status Call(Task task) {
    if (!task) return absl::InvalidArgumentError("the task is null");
    if (std::this_thread::get_id() == thread_.get_id()) {
      if (server_ == nullptr) return Ended();
      task(*server_);
      return absl::OkStatus();
    }
    // The promise breaks when the posted task is destroyed, whether it has run or not.
    std::promise<void> alive;
    const std::future<void> gone = alive.get_future();
    bool ran = false;
    CLUSTERKIT_RETURN_IF_ERROR(Post([&task, &ran, alive = std::move(alive)](Server& server) {
      task(server);
      ran = true;
    }));
    gone.wait();
    return ran ? absl::OkStatus() : Ended();
  }

 private:
  static absl::Status Ended() { return absl::FailedPreconditionError("the server has ended"); }

  void Serve(std::unique_ptr<Server> server) {
    server_ = server.get();
    uv_poll_t watch;
    int exit_status = 1;
    if (uv_poll_init(server->loop(), &watch, bell_) == 0) {
      watch.data = this;
      uv_poll_start(&watch, UV_READABLE,
                    [](uv_poll_t* poll, int, int) { static_cast<Impl*>(poll->data)->OnBell(); });
      exit_status = server->Run();
      uv_close(reinterpret_cast<uv_handle_t*>(&watch), nullptr);
    }
    server_ = nullptr;
    TakeTasks(/*close=*/true);
    server.reset();  // Its loop has a last turn, which ends the closing of `watch`.
    const std::lock_guard lock(mutex_);
    exit_status_ = exit_status;
    ended_.notify_all();
  }

  void OnBell() {
    eventfd_t rings = 0;
    eventfd_read(bell_, &rings);
    // Read first, so that tasks which were posted before a Stop() run before it.
    const unsigned stops = stops_;
    for (Task& task : TakeTasks(/*close=*/false)) std::exchange(task, nullptr)(*server_);
    for (; stops_done_ != stops; ++stops_done_) server_->Stop();
  }

  std::vector<Task> TakeTasks(bool close) {
    const std::lock_guard lock(mutex_);
    closed_ = close;
    return std::exchange(tasks_, {});
  }

  int bell_ = -1;  // An eventfd that wakes the loop. Unlike a handle of libuv it outlives the loop.
  std::atomic<unsigned> stops_ = 0;
  // The server's thread alone uses these two.
  Server* server_ = nullptr;
  unsigned stops_done_ = 0;

  std::mutex mutex_;  // Guards the next four.
  std::condition_variable ended_;
  std::vector<Task> tasks_;
  bool closed_ = false;
  std::optional<int> exit_status_;

  std::thread thread_;
};

absl::StatusOr<std::unique_ptr<ServerThread>> ServerThread::Launch(const ServerOptions& options,
                                                                   const Make& make,
                                                                   const Setup& setup) {
  auto impl = std::make_unique<Impl>();
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(options, make, setup));
  return std::unique_ptr<ServerThread>(new ServerThread(std::move(impl)));
}

absl::StatusOr<std::unique_ptr<ServerThread>> ServerThread::Start(const ServerOptions& options,
                                                                  StateMachine* machine,
                                                                  const Setup& setup) {
  return Launch(
      options, [&](const ServerOptions& own) { return Server::Start(own, machine); }, setup);
}

absl::StatusOr<std::unique_ptr<ServerThread>> ServerThread::Start(const ServerOptions& options,
                                                                  StateMachines& machines,
                                                                  const Setup& setup) {
  return Launch(
      options, [&](const ServerOptions& own) { return Server::Start(own, machines); }, setup);
}

ServerThread::ServerThread(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
ServerThread::~ServerThread() = default;

void ServerThread::Finish() { impl_->Finish(); }
void ServerThread::Stop() { impl_->Stop(); }
int ServerThread::Wait() { return impl_->Wait(); }
absl::Status ServerThread::Post(Task task) { return impl_->Post(std::move(task)); }
absl::Status ServerThread::Call(Task task) { return impl_->Call(std::move(task)); }

}  // namespace clusterkit
