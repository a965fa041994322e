#include "clusterkit/server/server_thread.h"

#include <memory>
#include <utility>

#include "base/status_macros.h"
#include "process/process_thread.h"

namespace clusterkit {
namespace {

ServerOptions WithoutSignals(ServerOptions options) {
  options.handle_signals = false;
  return options;
}

}  // namespace

class ServerThread::Impl : public ProcessThread<Server> {};

absl::StatusOr<std::unique_ptr<ServerThread>> ServerThread::Start(const ServerOptions& options,
                                                                  StateMachines& machines,
                                                                  const Setup& setup) {
  std::shared_ptr<Impl> impl = os::OwnedByThisProcess(new Impl());
  const auto make = [&](const ServerOptions& own) { return Server::Start(own, machines); };
  CLUSTERKIT_RETURN_IF_ERROR(impl->Start(WithoutSignals(options), make, setup));
  return std::unique_ptr<ServerThread>(new ServerThread(std::move(impl)));
}

ServerThread::ServerThread(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}

ServerThread::~ServerThread() {
  impl_->IsNeededHere() ? impl_->Abandon(impl_) : impl_->Finish(impl_);
}

void ServerThread::Stop() { impl_->Stop(); }
// A callback may destroy this object meanwhile.
int ServerThread::Wait() { return std::shared_ptr(impl_)->Wait(); }
absl::Status ServerThread::Post(Task task) { return impl_->Post(std::move(task)); }
absl::Status ServerThread::Call(Task task) { return impl_->Call(std::move(task)); }

}  // namespace clusterkit
