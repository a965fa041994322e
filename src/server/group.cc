#include "clusterkit/server/group.h"

#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/server/server_thread.h"
#include "server/group_calls.h"
#include "server/stop_on_signal.h"

namespace clusterkit {

// Members are destroyed from the last to the first.
class Group::Impl {
 public:
  explicit Impl(const Options& options) : calls(options) {}

  GroupCalls calls;
  std::thread::id thread_id;
  std::unique_ptr<ServerThread> thread;
  std::optional<StopOnSignal> signals;
};

absl::StatusOr<std::unique_ptr<Group>> Group::Start(Options options) {
  if (options.handler_timeout < absl::Milliseconds(1)) {
    return absl::InvalidArgumentError(absl::StrCat("handler_timeout is ",
                                                   absl::FormatDuration(options.handler_timeout),
                                                   ": give 1ms or more"));
  }
  auto impl = std::make_unique<Impl>(options);
  const auto make = [&](ServerOptions server) {
    server.service.on_notice = std::bind_front(&HandlerThread::Tell, &impl->calls.thread());
    Ownership ownership = impl->calls.Handlers();
    ownership.arbiter = std::move(options.arbiter);
    return Server::StartMember(server, std::move(ownership));
  };
  const auto setup = [&impl](Server& server) {
    impl->thread_id = std::this_thread::get_id();
    impl->calls.Start(server.node().tokens());
  };
  CLUSTERKIT_ASSIGN_OR_RETURN(impl->thread, ServerThread::Launch(options.server, make, setup));
  if (options.server.handle_signals) impl->signals.emplace(*impl->thread);
  return std::unique_ptr<Group>(new Group(std::move(impl)));
}

Group::Group(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

// Handlers may call this object until the last one has returned.
Group::~Group() {
  impl_->thread->Finish();
  impl_->calls.thread().Drain();
}

std::optional<uint64_t> Group::TokenFor(SlotId slot) const { return impl_->calls.TokenFor(slot); }

absl::StatusOr<uint64_t> Group::SetConfig(std::string value, std::optional<uint64_t> if_version) {
  HandlerThread& handlers = impl_->calls.thread();
  if (handlers.IsCurrent() || std::this_thread::get_id() == impl_->thread_id) {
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

absl::Status Group::ReportLoad(std::span<const SlotLoad> loads) {
  absl::Status taken;
  CLUSTERKIT_RETURN_IF_ERROR(
      impl_->thread->Call([&](Server& server) { taken = server.node().ReportLoad(loads); }));
  return taken;
}

void Group::Stop() { impl_->thread->Stop(); }

int Group::Wait() {
  const int status = impl_->thread->Wait();
  impl_->calls.thread().Drain();
  return status;
}

}  // namespace clusterkit
