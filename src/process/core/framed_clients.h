// The role `client` of a process: frames are decoded for a ClientGateway, and its answers encoded.

#ifndef CLUSTERKIT_PROCESS_CORE_FRAMED_CLIENTS_H_
#define CLUSTERKIT_PROCESS_CORE_FRAMED_CLIENTS_H_

#include <functional>
#include <string_view>

#include "clusterkit/node.h"
#include "clusterkit/server/options.h"
#include "process/core/client_gateway.h"
#include "process/core/framed_port.h"

namespace clusterkit {

// Loop thread only. It must outlive the service, as its gateway must.
class FramedClients : private FrameHandler {
 public:
  // Serves the role from now on. `later` runs a function when the present call has returned.
  FramedClients(const ServerOptions& options, FramedPort* connections, DataService* service,
                Node* node, std::function<Instant()> now,
                std::function<void(std::function<void()>)> later);

  ClientGateway& gateway() { return gateway_; }

 private:
  void OnOpen(LinkId link) override { gateway_.OnOpen(link); }
  void OnFrame(LinkId link, std::string_view frame) override;
  void OnBadFrame(LinkId link, const absl::Status& why) override;
  void OnClosed(LinkId link) override { gateway_.OnClosed(link); }

  FramedPort& connections_;
  const DataService* const service_;  // Null in a group.
  ClientGateway gateway_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_FRAMED_CLIENTS_H_
