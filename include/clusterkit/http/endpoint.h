// Shows a node over HTTP: the status page, /metrics, /status.json, /events, and probes.
//
// A Server does this with ServerOptions::http_port. Other hosts fill in a Site, as kvserver does.
// docs/observability.md describes the routes.

#ifndef CLUSTERKIT_HTTP_ENDPOINT_H_
#define CLUSTERKIT_HTTP_ENDPOINT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/http/event_ring.h"
#include "clusterkit/metrics.h"
#include "clusterkit/node_status.h"

namespace clusterkit::http {

// What /status.json shows, as copied at one moment.
struct Report {
  struct Process {
    std::string run_id;  // Another one at each start.
    int64_t pid = 0;
    int64_t port = 0;        // For clients.
    int64_t started_ms = 0;  // Wall clock, as below.
    // Each is left out of the JSON if the host does not count it.
    std::optional<uint64_t> clients, keys, commands, commands_per_second;
  };
  struct Cluster {
    CoreStatus status;
    Metrics metrics;
    std::shared_ptr<const ClusterView> view;  // Not null.
  };

  Process server;
  int64_t time_ms = 0;
  std::optional<Cluster> cluster;  // Empty: the host runs without a node.
  std::string service;             // The field of that name, as JSON. Empty: there is none.
};

// The functions are called on threads of the endpoint, several at once. They may block for a few
// seconds. An empty answer, or a status that is not OK, becomes HTTP's status 503.
struct Site {
  std::string run_id;                                   // As in the reports.
  std::function<std::optional<Report>()> report;        // Not null.
  std::function<std::optional<std::string>()> metrics;  // Not null. See MetricsPage.
  const EventRing* events = nullptr;                    // Outlives the endpoint. May be null.
  std::function<absl::Status()> health, readiness;      // /healthz, /readyz. Null: no such route.
  std::string hostname = {};  // A second name beside `our_name`, as NodeDetails::hostname.
};

// Answers GET requests over HTTP, on threads of its own. Whoever connects can at most keep it from
// answering others for a few seconds: requests are bounded in size, time and number.
class Endpoint {
 public:
  // `our_name`: by which browsers may ask, besides addresses and localhost; may be empty.
  // Unimplemented: built without HTTP. Unavailable: the address cannot be listened on.
  // ResourceExhausted: the system gives no thread.
  static absl::StatusOr<std::unique_ptr<Endpoint>> Start(const std::string& address, int port,
                                                         const std::string& our_name,
                                                         const Site& site);
  virtual ~Endpoint() = default;  // Waits for the requests under way.
};

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_HTTP_ENDPOINT_H_
