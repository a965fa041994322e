#include "clusterkit/server/group.h"

#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "base/status_macros.h"
#include "clusterkit/server/server_thread.h"
#include "model/token_table.h"
#include "server/stop_on_signal.h"
#include "uv/boot_time.h"

namespace clusterkit {

// Members are destroyed from the last to the first.
class Group::Impl {
 public:
  std::shared_ptr<const TokenTable> tokens;
  std::thread::id thread_id;
  std::unique_ptr<ServerThread> thread;
  std::optional<StopOnSignal> signals;
};

absl::StatusOr<std::unique_ptr<Group>> Group::Start(Options options) {
  auto impl = std::make_unique<Impl>();
  const auto make = [&options](const ServerOptions& server) {
    return Server::StartMember(server, {.grants = std::move(options.grants),
                                        .on_config = std::move(options.on_config),
                                        .arbiter = std::move(options.arbiter)});
  };
  const auto setup = [&impl](Server& server) {
    impl->tokens = server.node().tokens();
    impl->thread_id = std::this_thread::get_id();
  };
  CLUSTERKIT_ASSIGN_OR_RETURN(impl->thread, ServerThread::Launch(options.server, make, setup));
  if (options.server.handle_signals) impl->signals.emplace(*impl->thread);
  return std::unique_ptr<Group>(new Group(std::move(impl)));
}

Group::Group(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

// Handlers may call this object until the thread has ended.
Group::~Group() { impl_->thread->Join(); }

std::optional<uint64_t> Group::TokenFor(SlotId slot) const {
  return impl_->tokens->Find(slot, [] { return uv::BootNanos(); });
}

absl::StatusOr<uint64_t> Group::SetConfig(std::string value, std::optional<uint64_t> if_version) {
  if (std::this_thread::get_id() == impl_->thread_id) {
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
  return future.get();
}

absl::Status Group::ReportLoad(std::span<const SlotLoad> loads) {
  absl::Status taken;
  CLUSTERKIT_RETURN_IF_ERROR(
      impl_->thread->Call([&](Server& server) { taken = server.node().ReportLoad(loads); }));
  return taken;
}

void Group::Stop() { impl_->thread->Stop(); }
int Group::Wait() { return impl_->thread->Wait(); }

}  // namespace clusterkit
