// The text of the state file, without the file.

#ifndef CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_H_
#define CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_H_

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "clusterkit/state_store.h"

namespace clusterkit {

// Same state, same text.
std::string FormatNodesConf(const PersistentState& state);

// DataLoss naming line and reason, also for a newer format; nothing is half loaded. A byte order
// mark and CRLF are skipped. Any other change to a text of FormatNodesConf counts as damage here;
// FileStateStore tells edits from damage.
absl::StatusOr<PersistentState> ParseNodesConf(std::string_view text);

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_H_
