#include "service/migration/former_layout.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/status_macros.h"
#include "metadata/hosting.h"
#include "service/storage/shard_copy.h"

namespace clusterkit::migration {

std::array<FormerNode, 2> FormerNodes() {
  ShardId of_guest;
  of_guest.bytes.fill(UINT8_MAX);
  return {{{ShardId(), "nodes", "node"}, {of_guest, "guest", "guest"}}};
}

absl::Status CheckLayout(const std::vector<ShardId>& stored) {
  const auto is_former = [](const ShardId& id) {
    return std::ranges::contains(FormerNodes(), id, &FormerNode::store);
  };
  if (stored.empty() || !std::ranges::all_of(stored, is_former)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "this node has the data of a cluster with one shard in each process, which this release does "
      "not run. Nothing was changed. Stop all nodes, run each with --export=DIR, join the exports "
      "with clusterkit-ctl merge, and start a new cluster with --restore: see docs/versioning.md");
}

absl::Status CheckLayout(const ClusterView& view) {
  const RecordStatus* record = view.record();
  // Without metadata, a term shows that a node was elected for a shard of its own.
  const bool former = record != nullptr ? record->hosting != nullptr &&
                                              record->hosting->version->content->HasOneShardEach()
                                        : std::ranges::any_of(view.nodes(), [](const auto& node) {
                                            return node->term.value != 0;
                                          });
  if (!former) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "this node belongs to a cluster with one shard in each process, which this release does not "
      "run. Save that cluster by --export=DIR at each node, or with clusterkit-ctl backup while "
      "release 0.4.0 runs it, and start a new cluster with --restore: see docs/versioning.md");
}

absl::Status ExportCopy(std::string_view state_file, StateMachine& machine,
                        absl::FunctionRef<absl::Status(SlotId, std::string_view)> add) {
  CLUSTERKIT_RETURN_IF_ERROR(add(SlotId(), std::string(state_file) + kEndsState));
  const std::string bookmark = machine.Bookmark();
  ShardCopy copy(&machine, /*number=*/1, /*max_log_bytes=*/0, /*max_request_bytes=*/SIZE_MAX);
  if (absl::IsFailedPrecondition(copy.bookmark_status())) return copy.bookmark_status();
  // The state of a node without complete data still counts, as that of a voter.
  CLUSTERKIT_RETURN_IF_ERROR(add(SlotId(), (copy.whole() ? bookmark : "") + kEndsBookmark));
  for (SlotId slot; copy.whole() && slot.value < kSlotCount; ++slot.value) {
    for (StateMachine::Pieces pieces = copy.machine().Lend(slot);;) {
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::string piece, pieces());
      if (piece.empty()) break;
      CLUSTERKIT_RETURN_IF_ERROR(add(slot, piece));
    }
  }
  return absl::OkStatus();
}

}  // namespace clusterkit::migration
