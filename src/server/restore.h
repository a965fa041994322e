// What ServerOptions::restore means for a node that starts.

#ifndef CLUSTERKIT_SERVER_RESTORE_H_
#define CLUSTERKIT_SERVER_RESTORE_H_

#include <string>

#include "absl/status/statusor.h"
#include "clusterkit/server/server.h"

namespace clusterkit {

// Returns `options` with the backup as their initial data. A new node checks all of the backup
// first, and changes nothing if that fails. Otherwise it notes in its directory that it has a
// backup, so that it waits if it is restarted without. `has_data`: its state machine has stored
// something.
absl::StatusOr<ServerOptions> WithRestore(ServerOptions options, bool has_data);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVER_RESTORE_H_
