// The state file as operators, their editors and their scripts leave it: edits told from damage.

#ifndef CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_EDITS_H_
#define CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_EDITS_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "clusterkit/state_store.h"

namespace clusterkit::file {

// Whether the text is what a power cut leaves of a file that was not flushed: nothing, the
// beginning, or zeros in place of whole blocks.
bool SpoiltByPowerCut(std::string_view text);

struct Reading {
  PersistentState state;
  bool edited = false;  // Other than in its white space.
};

// As ParseNodesConf, but a text that is well formed is accepted although its checksum is wrong or
// gone. Exceptions, with DataLoss: the votes were changed, the end is missing, or a single byte
// outside of an address differs, which is how a failing disk changes a file.
absl::StatusOr<Reading> ReadWithEdits(std::string_view text);

}  // namespace clusterkit::file

#endif  // CLUSTERKIT_ADAPTERS_FILE_NODES_CONF_EDITS_H_
