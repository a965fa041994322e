// In place of watching.cc in a build without HTTP.

#include "server/watching.h"

namespace clusterkit {

absl::StatusOr<std::unique_ptr<Watching>> Watching::Start(const ServerOptions& /*options*/,
                                                          Parts /*parts*/) {
  return absl::UnimplementedError(
      "--http-port cannot be used, because clusterkit was built without HTTP: install cpp-httplib "
      "and nlohmann-json, and build it anew");
}

}  // namespace clusterkit
