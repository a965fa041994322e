// Runs a Server on a background thread. Use it if your program has other work for its main thread,
// and handles signals itself.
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

// All functions are thread-safe. The server, its state machines and the callbacks in its options
// run on the new thread.
//
// A ServerThread leaves SIGTERM and SIGINT to your program, whatever ServerOptions::handle_signals
// says. The new thread blocks signals, except while it runs `setup`, a task, a handler or a
// callback from the options. Those run with the signal mask of the thread that called Start().
// docs/process.md has the details, and describes fork().
class ServerThread {
 public:
  // A function that runs on the server's thread before any request is served. Call
  // Server::OnRequest from here.
  using Setup = std::function<void(Server&)>;
  // A function that Post() or Call() runs on the server's thread.
  using Task = absl::AnyInvocable<void(Server&)>;

  // Starts the server as Server::Start() does, and returns the same errors. It returns as soon
  // as the server listens, or with Internal if `setup` throws. The state machines, and all objects
  // that the options point to, must stay alive until the server has ended.
  static absl::StatusOr<std::unique_ptr<ServerThread>> Start(const ServerOptions& options,
                                                             StateMachines& machines,
                                                             const Setup& setup = nullptr);
  ServerThread(const ServerThread&) = delete;
  ServerThread& operator=(const ServerThread&) = delete;
  // Stops the server if it still runs, and waits for it to end. Avoid destroying a ServerThread
  // from code that the server has called, because the destructor cannot wait there. The server then
  // ends later, without a handover, and you cannot know when its state machines are safe to
  // destroy.
  ~ServerThread();

  // Begins a graceful shutdown, as Server::Stop() does. It returns at once, and may be called from
  // a signal handler.
  void Stop();
  // Blocks until the server has ended, by Stop() or by itself, and has been destroyed. Returns the
  // exit status of Server::Run(). In code that the server has called, and in a forked child, Wait
  // returns 1 at once.
  int Wait();

  // Queues `task` for the server's thread, and returns at once. Tasks run in the order in which
  // they were queued, and must not block. If the server ends before a task's turn, the task is
  // dropped. Returns FailedPrecondition if the server has ended, or if the caller is a forked
  // child. An exception that leaves the task goes to the log.
  absl::Status Post(Task task);
  // Works like Post(), but waits for the task. OK means that the task has run, and Internal that it
  // has thrown an exception. On the server's own thread, Call runs the task at once.
  absl::Status Call(Task task);

 private:
  class Impl;
  explicit ServerThread(std::shared_ptr<Impl> impl);
  const std::shared_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_SERVER_THREAD_H_
