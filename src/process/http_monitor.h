// Shows a Server over HTTP. docs/observability.md describes the routes.

#ifndef CLUSTERKIT_PROCESS_HTTP_MONITOR_H_
#define CLUSTERKIT_PROCESS_HTTP_MONITOR_H_

#include <memory>

#include "absl/status/statusor.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/node.h"
#include "clusterkit/server/options.h"
#include "process/core/operations.h"

namespace clusterkit {

// Its threads ask the loop for copies. Create and destroy it on the loop's thread, and do not run
// `loop` afterwards.
class HttpMonitor {
 public:
  struct Parts {  // All outlive the monitor.
    EventLoop& loop;
    Node& node;
    const Operations& operations;
  };
  // Listens at ServerOptions::http_port. The errors of http::Endpoint::Start.
  static absl::StatusOr<std::unique_ptr<HttpMonitor>> Start(const ServerOptions& options,
                                                            Parts parts);
  virtual ~HttpMonitor() = default;

  virtual void OnEvent(const StampedEvent& event) = 0;
  virtual void OnEvent(const RecordEvent& event) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_HTTP_MONITOR_H_
