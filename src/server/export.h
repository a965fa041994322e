// ServerOptions::export_to. See service/migration/former_layout.h.

#ifndef CLUSTERKIT_SRC_SERVER_EXPORT_H_
#define CLUSTERKIT_SRC_SERVER_EXPORT_H_

#include "absl/status/status.h"
#include "clusterkit/server/server.h"

namespace clusterkit {

// Never OK, because no server starts. Cancelled: the export is complete.
absl::Status ExportNode(const ServerOptions& options, StateMachines& machines);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_EXPORT_H_
