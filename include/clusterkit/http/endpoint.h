// Shows a node over HTTP: the status page, /metrics, /status.json, /events, and probes.
//
// A Server does this with ServerOptions::http_port. Other hosts fill in a Site, as kvserver does.
// docs/observability.md describes the routes.

#ifndef CLUSTERKIT_HTTP_ENDPOINT_H_
#define CLUSTERKIT_HTTP_ENDPOINT_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/event.h"
#include "clusterkit/metrics.h"
#include "clusterkit/node_status.h"
#include "clusterkit/record.h"

namespace clusterkit::http {

// The latest events of the cluster, for readers in any thread.
class EventRing {
 public:
  static constexpr size_t kCapacity = 2000;

  struct Entry {
    uint64_t number = 0, cause = 0;
    int64_t time_ms = 0;  // Wall clock.
    std::string_view kind;
    std::string text;
    std::vector<NodeId> nodes;  // That it is about, the foremost first.
  };
  // Numbers of the oldest and the newest that are here; zeros: none.
  struct Range {
    uint64_t first = 0, last = 0;
  };

  // Events come in the order of their numbers.
  void Add(const StampedEvent& stamped, int64_t time_ms);
  // A RecordEvent has no number of its own. It takes the next one, and later events and their
  // causes are renumbered to make room.
  void Add(const RecordEvent& event, int64_t time_ms);
  Range range() const;
  // Those with numbers above, oldest first.
  std::vector<Entry> After(uint64_t number, size_t at_most) const;

 private:
  void Keep(Entry entry);

  mutable std::mutex mutex_;
  std::deque<Entry> entries_;
  std::map<uint64_t, uint64_t> renumbered_;  // From the node's numbers to ours, since they differ.
  uint64_t inserted_ = 0, first_shifted_ = UINT64_MAX;
};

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

// Metrics in Prometheus's text format, version 0.0.4.
//
// Names and help texts are the program's own, and are written as they are. Values of labels may be
// any UTF-8, and are escaped. One thread at a time.
class MetricsPage {
 public:
  using Labels = std::vector<std::pair<std::string_view, std::string>>;

  // Once for each name, before its samples. The same name again has no effect.
  void Name(std::string name, std::string_view help, NamedMetric::Type type);
  // A value that is not finite is written as 0.
  void Sample(const Labels& labels, double value);
  void Times(const Labels& labels, const Histogram& histogram);
  // A name with its only sample.
  void Single(std::string name, std::string_view help, NamedMetric::Type type, double value);
  // All of ListMetrics, with the prefix clusterkit_.
  void Add(const Metrics& metrics);
  void Add(const NamedMetric& metric);  // One of them.

  std::string Take() { return std::move(text_); }

 private:
  void Write(std::string_view suffix, const Labels& labels, double value);

  std::string text_, name_;
};

}  // namespace clusterkit::http

#endif  // CLUSTERKIT_HTTP_ENDPOINT_H_
