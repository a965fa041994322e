// Both ends of a server's client port on the simulated network. Every message passes through its
// encoding. The network has frames of its own, so there is no preface and no TLS.

#ifndef CLUSTERKIT_SRC_SIM_SERVICE_CLIENT_H_
#define CLUSTERKIT_SRC_SIM_SERVICE_CLIENT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clusterkit/client_core.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/transport.h"
#include "process/core/framed_port.h"

namespace clusterkit::sim {

// Instead of a preface, the port tells the role of a connection.
Endpoint PortOfRole(Endpoint client, StreamRole role);

// A part of a node's process. It outlives its handlers' users, and may be destroyed after them.
class SimulatedPort final : public FramedPort {
 public:
  SimulatedPort(Cluster& cluster, Name name) : cluster_(cluster), name_(std::move(name)) {}

  // REQUIRES: the node runs.
  void Serve(StreamRole role, FrameHandler* handler) override;
  void Send(LinkId link, std::string_view frame) override;
  size_t QueuedBytes(LinkId /*link*/) const override { return 0; }
  // The simulated operator waits for each answer, so no frame comes meanwhile.
  void SetReading(LinkId /*link*/, bool /*reading*/) override {}
  void Close(LinkId link) override;

 private:
  struct Listener final : Transport::Handler {
    Listener(SimulatedPort& port, FrameHandler& handler)
        : port(port), handler(handler), transport(port.cluster_.NewTransport(port.name_)) {}
    LinkId OnAccept(const std::string& peer_host) override;
    void OnLinkUp(LinkId /*link*/) override {}
    void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
    void OnFrame(LinkId link, std::string_view frame) override { handler.OnFrame(link, frame); }
    void OnBadFrame(LinkId link, const absl::Status& /*error*/) override { port.Close(link); }

    SimulatedPort& port;
    FrameHandler& handler;
    const std::unique_ptr<Transport> transport;
  };

  Cluster& cluster_;
  const Name name_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::map<LinkId, Listener*> links_;
  uint64_t accepted_ = 0;
};

// A client on a machine, whose faults and clock it shares.
class SimulatedClient : private Transport::Handler {
 public:
  // `seeds` are the names of nodes, present or future, and not empty. Clients of one machine differ
  // in `number`. REQUIRES: a process runs on the machine.
  SimulatedClient(Cluster& cluster, const Name& machine, const std::vector<Name>& seeds,
                  uint64_t random, uint16_t number = 0, const ClientCoreOptions& options = {});

  // As ClientCore::Submit(). The deadline is on the machine's clock.
  absl::Status Submit(ClientCore::Call call) { return Begin(std::move(call)).status(); }
  absl::StatusOr<ClientCore::CallId> Begin(ClientCore::Call call);
  void Cancel(ClientCore::CallId call);

 private:
  LinkId OnAccept(const std::string& /*peer_host*/) override { return {}; }  // Nobody dials it.
  void OnLinkUp(LinkId /*link*/) override {}
  void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
  void OnFrame(LinkId link, std::string_view frame) override;
  void OnBadFrame(LinkId link, const absl::Status& error) override;
  void PollAt(Instant at);
  void Poll();

  Cluster& cluster_;
  const Name name_;
  const std::unique_ptr<Transport> transport_;
  std::unique_ptr<ClientCore> core_;
  Instant poll_at_ = Instant::InfiniteFuture();  // The earliest timer that is set.
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVICE_CLIENT_H_
