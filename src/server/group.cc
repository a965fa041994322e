#include "clusterkit/server/group.h"

#include <future>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/server/server_thread.h"
#include "model/token_table.h"
#include "server/group_calls.h"
#include "server/stop_on_signal.h"
#include "uv/boot_time.h"

namespace clusterkit {

// Members are destroyed from the last to the first.
class Group::Impl {
 public:
  explicit Impl(const Options& options) : calls(options) {}

  GroupCalls calls;
  std::shared_ptr<const TokenTable> tokens;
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
  const auto make = [&](const ServerOptions& server) {
    Ownership ownership = impl->calls.Handlers();
    ownership.arbiter = std::move(options.arbiter);
    return Server::StartMember(impl->calls.WithListeners(server), std::move(ownership));
  };
  const auto setup = [&impl](Server& server) {
    impl->tokens = server.node().tokens();
    impl->calls.Start(impl->tokens);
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

std::optional<uint64_t> Group::TokenFor(SlotId slot) const {
  return impl_->tokens->Find(slot, [] { return uv::BootNanos(); });
}

absl::StatusOr<uint64_t> Group::SetConfig(std::string value, std::optional<uint64_t> if_version) {
  HandlerThread& handlers = impl_->calls.thread();
  if (handlers.IsCurrent()) {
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
        std::move(value), if_version, [outcome, &handlers](absl::StatusOr<uint64_t> result) {
          outcome->result = std::move(result);
          // The caller goes on when the calls before this one have ended, such as its `on_config`.
          handlers.Post(HandlerThread::Kind::kHandler, "of SetConfig", [outcome] {});
        });
    if (!taken.ok()) outcome->result = taken;
  }));
  return future.get();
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
