// In place of http_monitor.cc in a build without HTTP.

#include "process/http_monitor.h"

namespace clusterkit {

absl::StatusOr<std::unique_ptr<HttpMonitor>> HttpMonitor::Start(const ServerOptions& /*options*/,
                                                                Parts /*parts*/) {
  return absl::UnimplementedError(
      "--http-port cannot be used, because clusterkit was built without HTTP: install cpp-httplib "
      "and nlohmann-json, and build it anew");
}

}  // namespace clusterkit
