#include "clusterkit/server/group.h"

#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/server/server_thread.h"
#include "node/grants/member_access.h"
#include "os/origin.h"
#include "os/within_exit.h"
#include "server/group_calls.h"
#include "server_core/settings.h"
#include "uv/host_signals.h"

namespace clusterkit {
namespace {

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

 private:
  const uv::HostMask host_mask_;
  const std::shared_ptr<Arbiter> arbiter_;
};

}  // namespace

// Members are destroyed from the last to the first.
class Group::Impl {
 public:
  Impl(const Options& options, Ownership program)
      : handler_timeout(options.handler_timeout), calls(options, std::move(program)) {}

  bool OnMembersThread() const { return std::this_thread::get_id() == thread_id; }
  bool WithinCall() { return calls.thread().IsCurrent() || OnMembersThread(); }

  const os::Origin origin;
  const absl::Duration handler_timeout;
  GroupCalls calls;
  std::thread::id thread_id;
  std::unique_ptr<ServerThread> thread;
};

absl::StatusOr<std::unique_ptr<Group>> Group::Start(Options options) {
  if (options.handler_timeout < absl::Milliseconds(1)) {
    return absl::InvalidArgumentError(absl::StrCat("handler_timeout is ",
                                                   absl::FormatDuration(options.handler_timeout),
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
  const auto make = [&](ServerOptions own) -> absl::StatusOr<std::unique_ptr<Server>> {
    impl->thread_id = std::this_thread::get_id();
    HandlerThread* const handlers = &impl->calls.thread();
    if (own.service.on_notice)
      own.service.on_notice = std::bind_front(&HandlerThread::Tell, handlers);
    if (own.on_log) own.on_log = std::bind_front(&HandlerThread::Log, handlers);
    Ownership ownership = impl->calls.Handlers();
    ownership.arbiter = std::move(options.arbiter);
    CLUSTERKIT_ASSIGN_OR_RETURN(std::unique_ptr<Server> server,
                                Server::StartMember(own, std::move(ownership)));
    CLUSTERKIT_RETURN_IF_ERROR(impl->calls.Start(server->node().group()));
    return server;
  };
  CLUSTERKIT_ASSIGN_OR_RETURN(impl->thread, ServerThread::Launch(options.server, make, nullptr));
  return std::unique_ptr<Group>(new Group(std::move(impl)));
}

Group::Group(std::shared_ptr<Impl> impl)
    : GroupHandle(impl->calls.member()), impl_(std::move(impl)) {}

// Handlers may call this object until the last one has returned.
Group::~Group() {
  if (impl_->origin.inherited()) return;
  HandlerThread& handlers = impl_->calls.thread();
  if (!impl_->WithinCall()) {
    impl_->thread->Finish();
    // A handler that calls exit() during exit() may be blocked for good. At any other time the
    // program goes on to destroy what its handlers use, so they must have returned.
    if (!os::WithinExit()) {
      handlers.Drain();
    } else if (!handlers.DrainFor(impl_->handler_timeout)) {
      handlers.Abandon([impl = impl_] {});
    }
    return;
  }
  // No handler can release the slots any more, so the member must not wait for that.
  handlers.Abandon([impl = impl_] { impl->thread->Wait(); });
  Stop();
  Stop();
  if (impl_->OnMembersThread()) {
    handlers.DrainFor(absl::Seconds(1));  // A handler may be waiting for this thread.
  } else {
    impl_->thread->Finish();
  }
}

absl::Status Group::Bootstrap(BootstrapOrder order) {
  for (Endpoint& address : order.without) address = BusOf(address);
  absl::Status taken;
  CLUSTERKIT_RETURN_IF_ERROR(
      impl_->thread->Call([&](Server& server) { taken = server.node().Bootstrap(order); }));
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
  CLUSTERKIT_RETURN_IF_ERROR(impl_->thread->Post([&, outcome = std::move(outcome)](Server& server) {
    const absl::Status taken = server.node().SetConfig(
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
