#include "clusterkit/server/server.h"

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "adapters/os/origin.h"
#include "adapters/os/random_seed.h"
#include "adapters/uv/blocking_threads.h"
#include "adapters/uv/serving_thread.h"
#include "admin/log/sink.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/uv/uv.h"
#include "process/os_process.h"
#include "server/apply_threads.h"
#include "server/busy_watch.h"
#include "server/core/service_job.h"
#include "server/export.h"
#include "server/restore.h"
#include "service/migration/former_layout.h"

namespace clusterkit {

// Members are destroyed from the last to the first.
class Server::Impl {
 public:
  Impl(std::unique_ptr<OsProcess> process, StateMachines& machines, uint64_t seed)
      : apply_threads_(machines.ApplyThreads()),
        process_(std::move(process)),
        copies_(process_->loop(), process_->options().node, process_->options().security),
        job_(process_->options(), machines,
             {&copies_, [this] { return ServiceTime(); },
              std::bind_front(&OsProcess::Later, process_.get()), seed,
              [this](auto work, auto then) { RunAside(std::move(work), std::move(then)); },
              [] { return absl::Now(); },
              [this](size_t count, auto job) { RunTogether(count, job); }, &busy_},
             [this] { return copies_.port(); }),
        disk_threads_(machines.SyncThreads(),
                      [this](auto then) { process_->event_loop().Post(std::move(then)); }) {}

  ~Impl() {
    running_ = false;
    process_->Close();
  }

  absl::Status Start(Service::Seeds seeds) {
    CLUSTERKIT_RETURN_IF_ERROR(busy_.Start());
    CLUSTERKIT_RETURN_IF_ERROR(process_->Start(job_, std::move(seeds), [this] { OpenNotes(); }));
    running_ = true;
    return absl::OkStatus();
  }

  // Deletes this object if the Server was destroyed meanwhile.
  int Run() {
    if (origin_.inherited()) {
      PrintLogLine(MakeLogLine(
          LogLevel::kError,
          "This Server belongs to the process that started it: call Start() after fork()."));
      return 1;
    }
    std::unique_lock lock(run_mutex_);
    runner_ = std::this_thread::get_id();
    lock.unlock();
    busy_.Tick();
    const int status = process_->Run([this] { busy_.Tick(); });
    lock.lock();
    runner_.reset();
    const bool abandoned = abandoned_;
    lock.unlock();
    if (abandoned) delete this;
    return status;
  }

  // Returns whether this object may be deleted now. exit() destroys a global Server within Run().
  bool End() {
    if (origin_.inherited()) return false;
    std::unique_lock lock(run_mutex_);
    if (!runner_) return true;
    abandoned_ = true;
    if (runner_ == std::this_thread::get_id()) {
      uv_stop(process_->loop());
      return false;
    }
    // The caller's next step may be to destroy the state machines, so the loop must come to rest.
    // The wait has a limit, because the end of this object waits for a caller on a disk's thread.
    process_->event_loop().Post([this] { uv_stop(process_->loop()); });
    const std::future<void> gone = alive_.get_future();
    lock.unlock();
    gone.wait_for(std::chrono::seconds(1));
    return false;
  }

  void Stop() {
    if (!origin_.inherited()) process_->Stop();
  }

  OsProcess& process() { return *process_; }
  Service& service() { return job_.service(); }

 private:
  // The lock of the state file covers the notes, too. A node can serve without them.
  void OpenNotes() {
    const ServerOptions& options = process_->options();
    const absl::Status opened =
        busy_.OpenNotes(absl::StrCat(options.directory, "/nodes-", options.port, ".calls"));
    if (opened.ok()) return;
    process_->Warn(absl::UnavailableError(absl::StrCat(
        "this node cannot note its running calls, so a call that crashes it may do so again (",
        opened.message(), "): remove the cause, and restart the node")));
  }

  // In a forked child every lease has ended, so that Service::TokenFor gives nothing.
  Instant ServiceTime() const {
    return origin_.inherited() ? Instant::InfiniteFuture() : process_->event_loop().Now();
  }

  void RunAside(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then) {
    disk_threads_.Run(
        [this, work = std::move(work)]() mutable {
          ServingThread::Current().owner = owner_;
          work();
        },
        std::move(then));
  }

  void RunTogether(size_t count, absl::FunctionRef<void(size_t)> job) {
    busy_.RunTogether([&] {
      apply_threads_.Run(count, [&](size_t number) {
        ServingThread::Current().owner = owner_;
        job(number);
      });
    });
  }

  const os::Origin origin_;
  const void* const owner_ = ServingThread::Current().owner;
  std::promise<void> alive_;               // It breaks when the members below are gone.
  std::mutex run_mutex_;                   // Guards the next two.
  std::optional<std::thread::id> runner_;  // The thread that is within Run().
  bool abandoned_ = false;
  ApplyThreads apply_threads_;
  const std::unique_ptr<OsProcess> process_;
  uv::Transport copies_;
  // It acts only within a call of the service, and only while the node lives.
  BusyWatch busy_{[this](absl::Duration held) {
    if (running_) process_->ReportBusy(held);
  }};
  bool running_ = false;
  ServiceJob job_;
  // Apart from those of the loop, so that a data disk that hangs does not hold up the node's vote.
  uv::BlockingThreads disk_threads_;
};

Server::Server(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Server::~Server() {
  if (!impl_->End()) std::ignore = impl_.release();
}

absl::StatusOr<std::unique_ptr<Server>> Server::Start(const ServerOptions& options,
                                                      StateMachines& machines) {
  if (!options.export_to.empty()) return ExportNode(options, machines);
  CLUSTERKIT_ASSIGN_OR_RETURN(Service::Seeds seeds, CheckProcessOptions(options));
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored,
                              Guarded([&] { return machines.Stored(); }));
  // The service would refuse too, but only after the node has rewritten its state file.
  CLUSTERKIT_RETURN_IF_ERROR(migration::CheckLayout(stored));
  CLUSTERKIT_ASSIGN_OR_RETURN(const ServerOptions whole, WithRestore(options, !stored.empty()));
  CLUSTERKIT_ASSIGN_OR_RETURN(const uint64_t seed, os::RandomSeed());
  CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<OsProcess> process,
                              OsProcess::Open(whole, /*group=*/nullptr));
  auto impl = std::make_unique<Impl>(std::move(process), machines, seed);
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(std::move(seeds)));
  return std::unique_ptr<Server>(new Server(std::move(impl)));
}

void Server::OnRequest(Handler handler) { impl_->process().OnRequest(std::move(handler)); }
void Server::OnOperatorRequest(std::string word, Handler handler) {
  impl_->process().OnOperatorRequest(std::move(word), std::move(handler));
}
int Server::Run() { return impl_->Run(); }
void Server::Stop() { impl_->Stop(); }
Service& Server::service() { return impl_->service(); }
Node& Server::node() { return impl_->process().node(); }
uv_loop_t* Server::loop() { return impl_->process().loop(); }

}  // namespace clusterkit
