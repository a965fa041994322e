#ifndef KVSERVER_HTTP_MONITOR_H_
#define KVSERVER_HTTP_MONITOR_H_

#include <memory>

#include "absl/status/statusor.h"
#include "clusterkit/http/endpoint.h"
#include "kvserver/http/status_text.h"
#include "kvserver/server/config.h"

namespace kv {

class ClusterHost;
class Server;

// Shows the server over HTTP: /, /metrics, /status.json, /events. docs/observability.md describes
// them. Its threads read copies: figures that the data thread publishes now and then, events that
// the node's thread keeps, and what the node's thread answers.
class Monitor {
 public:
  // Where the configuration says. `cluster` may be null; both must outlive the monitor.
  static absl::StatusOr<std::unique_ptr<Monitor>> Start(Server& server, ClusterHost* cluster);

 private:
  class Figures;
  Monitor(Server& server, ClusterHost* cluster);
  std::optional<clusterkit::http::Report> Report() const;
  std::optional<std::string> Metrics() const;
  absl::Status Listen(const Config& config);

  ClusterHost* const cluster_;
  const std::shared_ptr<Figures> figures_;
  std::unique_ptr<clusterkit::http::Endpoint> endpoint_;  // The last, for it uses the others.
};

}  // namespace kv

#endif  // KVSERVER_HTTP_MONITOR_H_
