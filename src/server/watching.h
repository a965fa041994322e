// Shows a Server over HTTP. docs/observability.md describes the routes.

#ifndef CLUSTERKIT_SERVER_WATCHING_H_
#define CLUSTERKIT_SERVER_WATCHING_H_

#include <memory>

#include "absl/status/statusor.h"
#include "clusterkit/event_loop.h"
#include "clusterkit/server/server.h"
#include "server_core/operations.h"

namespace clusterkit {

// Its threads ask the loop for copies. Create and destroy it on the loop's thread, and do not run
// `loop` afterwards.
class Watching {
 public:
  struct Parts {  // All outlive the Watching.
    EventLoop& loop;
    Node& node;
    const Operations& operations;
  };
  // Listens at ServerOptions::http_port. The errors of http::Endpoint::Start.
  static absl::StatusOr<std::unique_ptr<Watching>> Start(const ServerOptions& options, Parts parts);
  virtual ~Watching() = default;

  virtual void OnEvent(const StampedEvent& event) = 0;
  virtual void OnEvent(const RecordEvent& event) = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_WATCHING_H_
