// Both ends of the client protocol on the simulated network. Every message passes through its
// encoding. The network has frames of its own, so there is no preface and no TLS.

#ifndef CLUSTERKIT_SRC_SIM_SERVICE_CLIENT_H_
#define CLUSTERKIT_SRC_SIM_SERVICE_CLIENT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "clusterkit/client_core.h"
#include "clusterkit/service/client_gateway.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/transport.h"

namespace clusterkit::sim {

// The clients of a simulated service reach it one port above its client endpoint, where its other
// copies do. It is a part of the node's process, and is destroyed after the service.
class SimulatedGateway : private Transport::Handler {
 public:
  // REQUIRES: the node runs.
  SimulatedGateway(Cluster& cluster, const Name& name, Service* service,
                   const ServiceOptions& options);

 private:
  LinkId OnAccept(const std::string& peer_host) override;
  void OnLinkUp(LinkId /*link*/) override {}
  void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
  void OnFrame(LinkId link, std::string_view frame) override;
  void OnBadFrame(LinkId link, const absl::Status& error) override;

  const std::unique_ptr<Transport> transport_;
  ClientGateway gateway_;
  uint64_t accepted_ = 0;
};

// A client within the process of a node, whose faults and clock it shares. Its seeds are all nodes.
class SimulatedClient : private Transport::Handler {
 public:
  // REQUIRES: the node runs.
  SimulatedClient(Cluster& cluster, const Name& name, uint64_t random);

  // As ClientCore::Submit(). The deadline is on the node's clock.
  absl::Status Submit(ClientCore::Call call);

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
