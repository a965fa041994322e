// A Server on a thread of its own, for a program that has other threads and handles signals itself.
//
//   auto server = clusterkit::ServerThread::Start(options, state_machines);
//   ...                  // Other threads call the service through a clusterkit::Client.
//   (*server)->Stop();   // From any thread, or from a signal handler.
//   return (*server)->Wait();

#ifndef CLUSTERKIT_SERVER_SERVER_THREAD_H_
#define CLUSTERKIT_SERVER_SERVER_THREAD_H_

#include <functional>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/server/server.h"
#include "clusterkit/service/state_machine.h"

namespace clusterkit {

// Thread-safe. The server, its state machines and the callbacks of its options live on the new
// thread. That thread blocks signals and installs no handler, whatever
// ServerOptions::handle_signals says. Only SIGPIPE is ignored, if it would end the process.
class ServerThread {
 public:
  // Runs on the server's thread before anything is served: the place for Server::OnRequest.
  using Setup = std::function<void(Server&)>;
  using Task = absl::AnyInvocable<void(Server&)>;

  // As Server::Start(), whose errors these return. They return when the server listens. The state
  // machines and what the options point to are in use until the server has ended.
  static absl::StatusOr<std::unique_ptr<ServerThread>> Start(const ServerOptions& options,
                                                             StateMachine* machine,
                                                             const Setup& setup = nullptr);
  static absl::StatusOr<std::unique_ptr<ServerThread>> Start(const ServerOptions& options,
                                                             StateMachines& machines,
                                                             const Setup& setup = nullptr);
  // Stops the server, if nobody has, and waits for it. Not on the server's thread.
  ~ServerThread();

  // As Server::Stop(). It returns at once, and may be called from a signal handler.
  void Stop();
  // Waits until the server has ended, by Stop() or by itself, and is destroyed. Returns what
  // Server::Run() has. Not on the server's thread.
  int Wait();

  // Runs `task` on the server's thread, after those that were given before. It must not block.
  // FailedPrecondition: the server has ended. If it ends first, the task is dropped.
  absl::Status Post(Task task);
  // Also waits for the task, which has run if the result is OK. On the server's thread it runs the
  // task at once.
  absl::Status Call(Task task);

 private:
  friend class Group;
  class Impl;
  using Make = std::function<absl::StatusOr<std::unique_ptr<Server>>(const ServerOptions&)>;
  static absl::StatusOr<std::unique_ptr<ServerThread>> Launch(const ServerOptions& options,
                                                              const Make& make, const Setup& setup);
  explicit ServerThread(std::unique_ptr<Impl> impl);
  void Finish();  // Stops the server, if nobody has, and waits for it.
  const std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_SERVER_THREAD_H_
