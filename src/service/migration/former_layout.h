// The files of clusters with one shard in each process, which releases up to 0.4 could run.
//
// A service refuses such files. Each stopped node exports its copies, and merge.h makes one backup
// of them. docs/versioning.md has the steps.

#ifndef CLUSTERKIT_SRC_SERVICE_MIGRATION_FORMER_LAYOUT_H_
#define CLUSTERKIT_SRC_SERVICE_MIGRATION_FORMER_LAYOUT_H_

#include <array>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/types.h"

namespace clusterkit::migration {

// Such a process ran a node, and at times a second one with a copy of another shard: a guest.
struct FormerNode {
  ShardId store;           // The id under which StateMachines keep its data.
  const char* state_file;  // The name up to "-PORT.conf".
  const char* folder;      // Of its export.
};
std::array<FormerNode, 2> FormerNodes();

// FailedPrecondition, with the way out: StateMachines::Stored, or the node's cluster, has that
// layout.
absl::Status CheckLayout(const std::vector<ShardId>& stored);
absl::Status CheckLayout(const ClusterView& view);

// An export has the format of a backup. Its first slot begins with the node's state file and the
// copy's bookmark, as pieces that end with these bytes. So a restore refuses a single export.
inline constexpr char kEndsState = 's', kEndsBookmark = 'b';

// Gives `add` the pieces of one node's export, in order. It may rewrite the journal of requests
// in `machine`, so pass a copy. Returns the errors of both.
absl::Status ExportCopy(std::string_view state_file, StateMachine& machine,
                        absl::FunctionRef<absl::Status(SlotId, std::string_view)> add);

}  // namespace clusterkit::migration

#endif  // CLUSTERKIT_SRC_SERVICE_MIGRATION_FORMER_LAYOUT_H_
