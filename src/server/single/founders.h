// The addresses of a Server and of its founders, as people spell them.

#ifndef CLUSTERKIT_SRC_SERVER_SINGLE_FOUNDERS_H_
#define CLUSTERKIT_SRC_SERVER_SINGLE_FOUNDERS_H_

#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/server/server.h"
#include "clusterkit/types.h"
#include "server_core/settings.h"

namespace clusterkit {

// The buses of the founders, for Service::Join. A founder that is this node under another name is
// spelt as this node spells itself, for which names may be looked up. InvalidArgument: a port is
// out of range, or a founder is named twice. FailedPrecondition: the bus is closed to a founder.
absl::StatusOr<std::vector<Endpoint>> FounderBuses(const ServerOptions& options);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_SINGLE_FOUNDERS_H_
