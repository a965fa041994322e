#include "clusterkit/server/group.h"

#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "adapters/os/origin.h"
#include "adapters/os/within_exit.h"
#include "adapters/uv/boot_time.h"
#include "adapters/uv/host_signals.h"
#include "admin/log/sink.h"
#include "base/status_macros.h"
#include "group/member_access.h"
#include "process/core/group_job.h"
#include "process/core/settings.h"
#include "process/executor_queue.h"
#include "process/handler_thread.h"
#include "process/os_process.h"
#include "process/process_thread.h"

namespace clusterkit {

// Passes the calls of a member on to the program, by way of a HandlerThread or of the
// program's executor.
//
// Must outlive the node to which it gives its functions.
class GroupCalls {
 public:
  // `program` has the handlers of the program, or those of its worker.
  GroupCalls(const Group::Options& options, Ownership program);

  // What the node calls instead of the program's functions.
  Ownership Handlers();

  // On the node's thread, before its loop runs. The errors of HandlerThread::Start.
  absl::Status Start(const GroupHandle& member);
  const GroupHandle& member() const { return member_; }
  HandlerThread& thread() { return thread_; }
  ExecutorQueue* executor() const { return executor_.get(); }  // Null: the program has none.
  void OnStopped(int exit_status);

 private:
  void Post(const char* name, absl::AnyInvocable<void()>&& call,
            HandlerThread::Kind kind = HandlerThread::Kind::kHandler);
  // Null if `handler` is, which must outlive the result.
  std::function<void(const Grant&)> Queued(const char* name,
                                           const std::function<void(const Grant&)>& handler);
  void Revoke(const Grant& grant, absl::AnyInvocable<void() &&> release);
  void PostConfig(uint64_t version, std::string_view value);
  void PostMembers(const std::vector<MemberInfo>& members);
  template <typename News, typename Handler>
  void PostNewest(const char* name, std::optional<News>& waiting, News news, Handler handler);

  const Ownership program_;
  const std::function<void(int)> on_stopped_;
  std::shared_ptr<ExecutorQueue> executor_;
  GroupHandle member_;
  std::mutex mutex_;
  // The newest of each, while its call waits. Guarded by `mutex_`.
  std::optional<VersionedConfig> config_;
  std::optional<std::vector<MemberInfo>> members_;
  HandlerThread thread_;  // The last, because its calls use the others.
};

namespace {

absl::Duration HandlerTimeoutOf(const Group::Options& options) {
  return options.handler_timeout.value_or(options.executor ? absl::Seconds(5) : absl::Minutes(1));
}

}  // namespace

GroupCalls::GroupCalls(const Group::Options& options, Ownership program)
    : program_(std::move(program)),
      on_stopped_(options.on_stopped),
      thread_({Group::kMaxWaitingCalls, HandlerTimeoutOf(options)},
              options.server.service.on_notice, options.server.on_log, options.server.log_level) {
  if (!options.executor) return;
  executor_ = std::make_shared<ExecutorQueue>(options.executor, HandlerTimeoutOf(options),
                                              std::bind_front(&HandlerThread::Alarm, &thread_));
}

void GroupCalls::Post(const char* name, absl::AnyInvocable<void()>&& call,
                      HandlerThread::Kind kind) {
  if (executor_ != nullptr) return executor_->Post(name, std::move(call));
  thread_.Post(kind, name, std::move(call));
}

std::function<void(const Grant&)> GroupCalls::Queued(
    const char* name, const std::function<void(const Grant&)>& handler) {
  if (!handler) return nullptr;
  return [this, name, &handler](const Grant& grant) {
    Post(name, [&handler, grant] { handler(grant); });
  };
}

void GroupCalls::OnStopped(int exit_status) {
  if (on_stopped_) Post("on_stopped", [this, exit_status] { on_stopped_(exit_status); });
}

Ownership GroupCalls::Handlers() {
  Ownership ownership{.grants = program_.grants, .partitions = program_.partitions};
  ownership.grants.gained = Queued("gained", program_.grants.gained);
  ownership.grants.lost = Queued("lost", program_.grants.lost);
  // Also without `revoked`, a planned move waits until the program has heard of it.
  if (program_.grants.revoked || program_.grants.lost) {
    ownership.grants.revoked = [this](const Grant& grant, absl::AnyInvocable<void() &&> release) {
      Post(program_.grants.revoked ? "revoked" : "lost",
           [this, grant, release = std::move(release)]() mutable {
             Revoke(grant, std::move(release));
           });
    };
  }
  if (program_.on_config) ownership.on_config = std::bind_front(&GroupCalls::PostConfig, this);
  if (program_.on_members) ownership.on_members = std::bind_front(&GroupCalls::PostMembers, this);
  ownership.keeps_up = [this] {
    return executor_ != nullptr ? executor_->KeepsUp() : thread_.KeepsUp();
  };
  return ownership;
}

absl::Status GroupCalls::Start(const GroupHandle& member) {
  member_ = member;
  MemberAccess::UseClock(member_, uv::BootNanos);
  MemberAccess::Attach(member_, program_.worker, [this](absl::AnyInvocable<void()> calls) {
    Post("for messages or state", std::move(calls), HandlerThread::Kind::kMessages);
  });
  return thread_.Start();
}

void GroupCalls::Revoke(const Grant& grant, absl::AnyInvocable<void() &&> release) {
  // While the call has waited, the slots may have moved on. Then there is nothing left to finish.
  const bool gone = member_.TokenFor(grant.slots.Ranges().front().first) != grant.token;
  if (program_.grants.revoked && (!gone || !program_.grants.lost))
    return program_.grants.revoked(grant, std::move(release));
  MemberAccess::EndTokens(member_, grant);
  const absl::Cleanup then = [&release] { std::move(release)(); };  // Also if `lost` throws.
  program_.grants.lost(grant);
}

// One call waits at most, so that other members cannot fill the queue.
template <typename News, typename Handler>
void GroupCalls::PostNewest(const char* name, std::optional<News>& waiting, News news,
                            Handler handler) {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(waiting, std::move(news)).has_value()) return;
  }
  Post(name, [this, &waiting, handler] {
    std::unique_lock lock(mutex_);
    const std::optional<News> newest = std::exchange(waiting, std::nullopt);
    lock.unlock();
    if (newest) handler(*newest);
  });
}

void GroupCalls::PostConfig(uint64_t version, std::string_view value) {
  PostNewest(
      "on_config", config_, {version, std::string(value)},
      [this](const VersionedConfig& config) { program_.on_config(config.version, config.value); });
}

void GroupCalls::PostMembers(const std::vector<MemberInfo>& members) {
  PostNewest("on_members", members_, members, std::cref(program_.on_members));
}

namespace {

// The options that are set, and that only a service has a use for.
std::vector<const char*> FlagsForData(const ServerOptions& options) {
  const ServiceOptions usual;
  const PlacementOptions& placement = options.service.placement;
  std::vector<const char*> flags;
  if (options.copies != ServerOptions().copies) flags.push_back("--copies");
  if (options.copies_port != 0) flags.push_back("--copies-port");
  if (options.service.reads != usual.reads) flags.push_back("--reads");
  if (placement.shards != usual.placement.shards) flags.push_back("--shards");
  if (placement.slow_after != usual.placement.slow_after) flags.push_back("--slow-after");
  if (!placement.primary_zones.empty()) flags.push_back("--primary-zones");
  if (placement.min_zones != usual.placement.min_zones) flags.push_back("--min-zones");
  if (placement.replace_after != usual.placement.replace_after) flags.push_back("--replace-after");
  return flags;
}

// The process of a member. It lives on the member's thread.
class GroupProcess {
 public:
  static absl::StatusOr<std::unique_ptr<GroupProcess>> Start(const ServerOptions& options,
                                                             Ownership ownership) {
    if (options.seeds.empty() || !options.restore.empty() || !options.export_to.empty()) {
      return absl::InvalidArgumentError(
          "a group holds no data, and finds its members by seeds: give --seeds, and no --restore "
          "or --export");
    }
    for (const char* flag : FlagsForData(options)) {
      SinkOf(options).Warn(absl::InvalidArgumentError(
          absl::StrCat("a group holds no data, so ", flag, " has no effect: leave it out")));
    }
    const ServerOptions own = ForGroup(options);
    CLUSTERKIT_ASSIGN_OR_RETURN(Service::Seeds seeds, CheckProcessOptions(own));
    auto member = std::make_unique<GroupProcess>(std::move(ownership));
    CLUSTERKIT_RETURN_IF_ERROR(member->Open(own, std::move(seeds)));
    return member;
  }

  explicit GroupProcess(Ownership ownership) : ownership_(std::move(ownership)) {}
  ~GroupProcess() {
    if (process_ != nullptr) process_->Close();
    if (exit_status_ && on_stopped) on_stopped(*exit_status_);
  }

  int Run() { return exit_status_.emplace(process_->Run(/*on_tick=*/nullptr)); }
  void Stop() { process_->Stop(); }
  uv_loop_t* loop() { return process_->loop(); }
  Node& node() { return process_->node(); }

  std::function<void(int)> on_stopped;  // Is called after the node's end, if the loop has run.

 private:
  absl::Status Open(const ServerOptions& options, Service::Seeds seeds) {
    CLUSTERKIT_ASSIGN_OR_RETURN(process_, OsProcess::Open(options, &ownership_));
    const auto now = [this] { return process_->event_loop().Now(); };
    job_.emplace(process_->options(), ownership_, GroupJob::Clocks{now, absl::Now});
    return process_->Start(*job_, std::move(seeds), [] {});
  }

  Ownership ownership_;
  std::unique_ptr<OsProcess> process_;
  std::optional<GroupJob> job_;
  std::optional<int> exit_status_;
};

using MemberThread = ProcessThread<GroupProcess>;

// The arbiter's thread blocks signals, as the member's does.
class ArbiterOfHost final : public Arbiter {
 public:
  explicit ArbiterOfHost(std::shared_ptr<Arbiter> arbiter) : arbiter_(std::move(arbiter)) {}

  absl::StatusOr<std::string> Read() override {
    const uv::HostMask::Scope signals(host_mask_);
    return arbiter_->Read();
  }
  absl::StatusOr<bool> CompareAndSet(std::string_view expected, std::string_view desired) override {
    const uv::HostMask::Scope signals(host_mask_);
    return arbiter_->CompareAndSet(expected, desired);
  }
  std::string OwnPod() const override { return arbiter_->OwnPod(); }
  absl::StatusOr<std::vector<std::string>> ListPods() override {
    const uv::HostMask::Scope signals(host_mask_);
    return arbiter_->ListPods();
  }

 private:
  const uv::HostMask host_mask_;
  const std::shared_ptr<Arbiter> arbiter_;
};

}  // namespace

// Members are destroyed from the last to the first.
class Group::Impl {
 public:
  Impl(const Options& options, Ownership program)
      : handler_timeout(HandlerTimeoutOf(options)), calls(options, std::move(program)) {}

  ~Impl() {
    if (started) thread->IsNeededHere() ? thread->Abandon(thread) : thread->Finish(thread);
  }

  bool OnMembersThread() const { return std::this_thread::get_id() == thread_id; }
  bool OnOwnThread() { return calls.thread().IsCurrent() || OnMembersThread(); }
  bool WithinCall() {
    return OnOwnThread() || (calls.executor() != nullptr && calls.executor()->IsCurrent());
  }

  const os::Origin origin;
  const absl::Duration handler_timeout;
  GroupCalls calls;
  std::thread::id thread_id;
  const std::shared_ptr<MemberThread> thread = os::OwnedByThisProcess(new MemberThread());
  bool started = false;
};

absl::StatusOr<std::unique_ptr<Group>> Group::Start(Options options) {
  if (HandlerTimeoutOf(options) < absl::Milliseconds(1)) {
    return absl::InvalidArgumentError(absl::StrCat("handler_timeout is ",
                                                   absl::FormatDuration(HandlerTimeoutOf(options)),
                                                   ": give 1ms or more"));
  }
  if (options.arbiter) options.arbiter = std::make_shared<ArbiterOfHost>(options.arbiter);
  Ownership program{.grants = options.grants,
                    .on_config = options.on_config,
                    .on_members = options.on_members,
                    .worker = options.worker,
                    .partitions = options.partitions};
  CLUSTERKIT_RETURN_IF_ERROR(MemberAccess::UseWorker(program));
  std::shared_ptr<Impl> impl = os::OwnedByThisProcess(new Impl(options, std::move(program)));
  const auto make = [&](ServerOptions own) -> absl::StatusOr<std::unique_ptr<GroupProcess>> {
    impl->thread_id = std::this_thread::get_id();
    HandlerThread* const handlers = &impl->calls.thread();
    if (own.service.on_notice)
      own.service.on_notice = std::bind_front(&HandlerThread::Tell, handlers);
    if (own.on_log) own.on_log = std::bind_front(&HandlerThread::Log, handlers);
    Ownership ownership = impl->calls.Handlers();
    ownership.arbiter = std::move(options.arbiter);
    CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<GroupProcess> member,
                                GroupProcess::Start(own, std::move(ownership)));
    CLUSTERKIT_RETURN_IF_ERROR(impl->calls.Start(member->node().group()));
    member->on_stopped = std::bind_front(&GroupCalls::OnStopped, &impl->calls);
    return member;
  };
  CLUSTERKIT_RETURN_IF_ERROR(impl->thread->Start(options.server, make, nullptr));
  impl->started = true;
  return std::unique_ptr<Group>(new Group(std::move(impl)));
}

Group::Group(std::shared_ptr<Impl> impl)
    : GroupHandle(impl->calls.member()), impl_(std::move(impl)) {}

// Handlers may call this object until the last one has returned.
Group::~Group() {
  if (impl_->origin.inherited()) return;
  HandlerThread& handlers = impl_->calls.thread();
  if (ExecutorQueue* executor = impl_->calls.executor()) {
    // The executor may have stopped, or may be waiting for this destructor.
    MemberAccess::Abandon(*this);
    // A handler may be waiting for the member's thread, or may be blocked for good by exit().
    executor->Close(impl_, impl_->OnMembersThread() ? absl::Seconds(1)
                           : os::WithinExit()       ? impl_->handler_timeout
                                                    : absl::InfiniteDuration());
    Stop();
    Stop();
  }
  if (!impl_->OnOwnThread()) {
    impl_->thread->Finish(impl_->thread);
    // A handler that calls exit() during exit() may be blocked for good. At any other time the
    // program goes on to destroy what its handlers use, so they must have returned.
    if (!os::WithinExit()) {
      handlers.Drain();
    } else if (!handlers.DrainFor(impl_->handler_timeout)) {
      MemberAccess::Abandon(*this);
      handlers.Abandon([impl = impl_] {});
    }
    return;
  }
  // No handler can release the slots any more, so the member must not wait for that.
  MemberAccess::Abandon(*this);
  handlers.Abandon([impl = impl_] { impl->thread->Wait(); });
  Stop();
  Stop();
  if (impl_->OnMembersThread()) {
    handlers.DrainFor(absl::Seconds(1));  // A handler may be waiting for this thread.
  } else {
    impl_->thread->Finish(impl_->thread);
  }
}

absl::Status Group::Bootstrap(BootstrapOrder order) {
  for (Endpoint& address : order.without) address = BusOf(address);
  absl::Status taken;
  CLUSTERKIT_RETURN_IF_ERROR(
      impl_->thread->Call([&](GroupProcess& member) { taken = member.node().Bootstrap(order); }));
  return taken;
}

absl::StatusOr<uint64_t> Group::SetConfig(std::string value, std::optional<uint64_t> if_version) {
  HandlerThread& handlers = impl_->calls.thread();
  if (impl_->WithinCall()) {
    return absl::FailedPreconditionError(
        "a handler must not wait for the group: call SetConfig from another thread");
  }
  // The result is set when the last user lets go of it, even if the node is destroyed meanwhile.
  struct Outcome {
    ~Outcome() { promise.set_value(std::move(result)); }
    absl::StatusOr<uint64_t> result =
        absl::UnknownError("the member has ended, and the change may have taken effect");
    std::promise<absl::StatusOr<uint64_t>> promise;
  };
  auto outcome = std::make_shared<Outcome>();
  auto future = outcome->promise.get_future();
  CLUSTERKIT_RETURN_IF_ERROR(
      impl_->thread->Post([&, outcome = std::move(outcome)](GroupProcess& member) {
        const absl::Status taken = member.node().SetConfig(
            std::move(value), if_version,
            [outcome](absl::StatusOr<uint64_t> result) { outcome->result = std::move(result); });
        if (!taken.ok()) outcome->result = taken;
      }));
  absl::StatusOr<uint64_t> result = future.get();
  // A program may expect that `on_config` has run. But a handler may be waiting for this thread.
  if (result.ok()) handlers.DrainFor(absl::Seconds(1));
  return result;
}

void Group::Stop() { impl_->thread->Stop(); }

int Group::Wait() {
  if (impl_->origin.inherited() || impl_->WithinCall()) return 1;
  const std::shared_ptr<Impl> impl = impl_;  // A handler may destroy this object meanwhile.
  const int status = impl->thread->Wait();
  impl->calls.thread().Drain();
  return status;
}

}  // namespace clusterkit
