// A replicated service as a process: brings everything that a Service stands on.
//
//   clusterkit::ServerOptions options;
//   options.host = "10.0.0.1";
//   options.port = 7001;
//   options.security = tls.get();
//   options.seeds = {{"10.0.0.1", 7001}, {"10.0.0.2", 7001}, {"10.0.0.3", 7001}};
//   clusterkit::InMemory<MyStateMachine> machines;  // One state machine for each shard.
//   auto server = clusterkit::Server::Start(options, machines);
//   if (!server.ok()) {
//     std::cerr << server.status() << "\n";
//     return 1;
//   }
//   return (*server)->Run();
//
// Whoever has a loop, sockets or files of their own uses Node and Service without it.

#ifndef CLUSTERKIT_SERVER_SERVER_H_
#define CLUSTERKIT_SERVER_SERVER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/event.h"
#include "clusterkit/node.h"
#include "clusterkit/options.h"
#include "clusterkit/secure_channel.h"
#include "clusterkit/server/options.h"
#include "clusterkit/service/service.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/types.h"

struct uv_loop_s;  // uv_loop_t of libuv.

namespace clusterkit {

// But for StateMachines::ApplyThreads and the waits for disks, everything lives on the thread that
// calls Start() and Run(). docs/process.md tells of descriptors, signals, fork() and exit().
class Server {
 public:
  // Starts a node whose shards the cluster places by itself (see Service). `machines` must outlive
  // the server. Returns an error if the options are invalid, or if `machines`, the state file, a
  // socket or a thread fails.
  //
  // FailedPrecondition: a seed is on another machine, and neither `security` nor Options::open_bus
  // is set; or the node's files are of a cluster with one shard in each process.
  // Cancelled: ServerOptions::export_to was set, and the export is complete.
  static absl::StatusOr<std::unique_ptr<Server>> Start(const ServerOptions& options,
                                                       StateMachines& machines);
  ~Server();

  // Answers each line of text that comes from a client. `reply` is called once, perhaps later. The
  // client gets a line for each of its own, in their order:
  //   the answer of the state machine, with spaces for line breaks
  //   MOVED host port     ask there
  //   REFUSED reason      nothing was done
  //   UNKNOWN reason      perhaps it was done; also if the handler throws
  // A client may end its side of the connection, and still gets its answers. While 1,000 of its
  // requests wait, no more are read. A line longer than Options::max_frame_bytes is refused.
  // A connection that begins as one of HTTP or TLS is closed, because a web page can open such.
  using Handler = std::function<void(std::string_view line, Service::Done reply)>;
  void OnRequest(Handler handler);
  // For lines that change the cluster. Those whose first word is `word` go to this handler instead,
  // if the client would be admitted as an operator, and `on_notice` hears of each. Other clients
  // are told REFUSED. A line shows no certificate, so with ServerOptions::security all are refused.
  // A null handler gives the word back to OnRequest(). Do not call this from a handler.
  void OnOperatorRequest(std::string word, Handler handler);

  // Serves until SIGTERM or SIGINT, and then hands each shard of which this node is the primary
  // over to a replica. Node::Stop, or a Node::Leave that succeeds, also ends the call. Returns the
  // status for main(): 0, or 1 if the node has halted or a state machine has failed. `on_event` is
  // called with the cause of either as Halted.
  int Run();
  // Does what SIGTERM does. A second call does not wait for a successor. From other threads use a
  // ServerThread.
  void Stop();

  Service& service();
  Node& node();
  // For sockets and timers of your own. Close them before the server is destroyed.
  uv_loop_s* loop();

 private:
  class Impl;
  explicit Server(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_SERVER_H_
