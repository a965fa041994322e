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
// thread. It leaves SIGTERM and SIGINT to the program, whatever ServerOptions::handle_signals says,
// and blocks signals except within `setup`, tasks, handlers and the callbacks of the options. Those
// have the signal mask of the caller of Start(). docs/process.md has more, also on fork().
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
  ServerThread(const ServerThread&) = delete;
  ServerThread& operator=(const ServerThread&) = delete;
  // Stops the server, if nobody has, and waits for it. Within a call from the server it cannot. The
  // server then ends later, without a handover, and no moment is safe to destroy its machines.
  ~ServerThread();

  // As Server::Stop(). It returns at once, and may be called from a signal handler.
  void Stop();
  // Waits until the server has ended, by Stop() or by itself, and is destroyed. Returns what
  // Server::Run() has. Within a call from the server, and in a forked child, it returns 1 at once.
  int Wait();

  // Runs `task` on the server's thread, after those that were given before. It must not block.
  // FailedPrecondition: the server has ended, or this is a forked child. If the server ends first,
  // the task is dropped.
  absl::Status Post(Task task);
  // Also waits for the task, which has run if the result is OK. On the server's thread it runs the
  // task at once.
  absl::Status Call(Task task);

 private:
  friend class Group;
  class Impl;
  using Make = std::function<absl::StatusOr<std::unique_ptr<Server>>(const ServerOptions&)>;
  // It heeds ServerOptions::handle_signals.
  static absl::StatusOr<std::unique_ptr<ServerThread>> Launch(const ServerOptions& options,
                                                              const Make& make, const Setup& setup);
  explicit ServerThread(std::shared_ptr<Impl> impl);
  void Finish();  // Stops the server, if nobody has, and waits for it.
  const std::shared_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_SERVER_THREAD_H_
