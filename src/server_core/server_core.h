// A server without its sockets, files and threads. Server and the simulator both run this.

#ifndef CLUSTERKIT_SRC_SERVER_CORE_SERVER_CORE_H_
#define CLUSTERKIT_SRC_SERVER_CORE_SERVER_CORE_H_

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/server/server.h"
#include "server_core/certificates.h"
#include "server_core/framed_clients.h"
#include "server_core/operations.h"

namespace clusterkit {

// The state machines of a service's node, or else the handlers of a group's member.
struct ServerData {
  StateMachines* machines = nullptr;
  std::optional<Ownership> group = std::nullopt;  // Without seeds and weight.
};

// Connects a service to its node, its clients and its operators, and knows when the process is to
// end. Loop thread only. It hears the node's events, and is destroyed after the node.
class ServerCore final {
 public:
  struct Ports {
    Service::Ports service;
    FramedPort* clients = nullptr;
    std::function<void()> exit;  // Ends the loop.
  };

  // `options`, what `data` points to and the ports outlive this object. REQUIRES: `options` has an
  // `on_notice`.
  ServerCore(const ServerOptions& options, const ServerData& data, Ports ports);

  // `node` runs with NodeOptionsOf(). `copies_port` tells the port at which the service's transport
  // has begun to listen. The errors of Service::Start and Service::Join.
  absl::Status Start(Node* node, Service::Seeds seeds, absl::FunctionRef<uint16_t()> copies_port);
  // The node of a group keeps its own time, and an idle member should cost little.
  absl::Duration tick_interval() const { return group_ ? absl::Milliseconds(500) : Service::kTick; }
  // Call it at that interval. Once it returns the error of a state machine that has failed.
  absl::Status Tick();
  // See Node::ReportBusy. Does nothing once the loop has been held for too long.
  void ReportBusy(absl::Duration held);
  // See Server::Stop.
  void Stop();
  void OnEvent(const Event& event, Instant now);
  // A service's node has a role and slots of its own only for a moment of the bootstrap, and
  // no later event takes those back.
  bool Misleads(const Event& event) const;

  bool failed() const { return halted_ || failed_; }
  Service* service() { return service_ ? &*service_ : nullptr; }  // Null in a group.
  // Null before Start().
  Operations* operations() { return operations_ ? &*operations_ : nullptr; }

 private:
  absl::Status StartService(Service::Seeds seeds, absl::FunctionRef<uint16_t()> copies_port);
  absl::Status JoinGroup(Service::Seeds seeds);

  const ServerOptions& options_;
  const Ports ports_;
  Node* node_ = nullptr;
  std::optional<FramedClients> clients_;
  const std::optional<Ownership>& group_;
  const bool durable_;  // See StateMachines::Durable.
  std::optional<Service> service_;
  std::optional<Operations> operations_;
  Certificates certificates_{options_};
  bool failed_ = false;  // The state machine has.
  bool stopping_ = false, halted_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_CORE_SERVER_CORE_H_
