#include "kvserver/cluster/foreign_snapshot.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvserver/server/files_found.h"
#include "kvserver/server/log.h"

namespace kv {
namespace {

size_t KeysInSlotsOfOthers(const clusterkit::ClusterView& view, const Keyspace& keyspace) {
  size_t keys = 0;
  for (uint16_t number = 0; number < clusterkit::kSlotCount; ++number) {
    const clusterkit::SlotId slot{number};
    const clusterkit::NodeView* owner = view.OwnerOf(slot);
    if (owner == nullptr || owner->id == view.self().id) continue;
    if (view.open_slots().Find(slot) == nullptr) keys += keyspace.CountInSlot(slot);
  }
  return keys;
}

bool IsShardOfThisCluster(const std::string& shard_id, const clusterkit::ClusterView& view) {
  return std::any_of(view.nodes().begin(), view.nodes().end(),
                     [&](const auto& node) { return node->shard.ToHex() == shard_id; });
}

}  // namespace

absl::Status SettleForeignSnapshot(const std::vector<std::string>& paths, const RdbHead& head,
                                   const clusterkit::ClusterView& view, Keyspace& keyspace) {
  const size_t keys = keyspace.size();
  const std::string path = absl::StrJoin(paths, " with ");
  if (view.self().slot_count > 0 && head.shard_id != view.self().shard.ToHex() &&
      IsShardOfThisCluster(head.shard_id, view)) {
    return absl::FailedPreconditionError(absl::StrCat(
        path,
        " is of another shard of this cluster, so this primary would serve its slots without "
        "their keys. Put this shard's data in its place, or move it away to start without data."));
  }
  if (keys == 0) return absl::OkStatus();
  const bool serves = view.self().slot_count > 0 || view.nodes().size() == 1;
  const bool backup =
      serves && !head.shard_id.empty() && !IsShardOfThisCluster(head.shard_id, view);
  if (const size_t strays = backup ? KeysInSlotsOfOthers(view, keyspace) : 0; strays > 0) {
    return absl::FailedPreconditionError(absl::StrCat(
        path, " is of another cluster, and ", strays, " of its ", keys,
        " keys are in slots of other nodes. Give each primary the backup of its own slots, or move "
        "this data away to start without it."));
  }
  std::string kept;
  for (const std::string& file : paths) {
    const absl::StatusOr<std::string> name = KeepFile(file);
    if (!name.ok()) return name.status();
    absl::StrAppend(&kept, kept.empty() ? "" : " with ", *name);
  }
  if (backup || head.shard_id.empty()) {
    Log(LogLevel::kWarning,
        absl::StrCat("The snapshot was not written by this shard. Its ", keys,
                     " keys are used unless another node of the shard has a copy, even an empty "
                     "one: for a restore, stop the replicas and remove their snapshots. The file "
                     "is kept as ",
                     kept, "."));
  } else {
    Log(LogLevel::kWarning,
        absl::StrCat("The snapshot is of another shard than this node's, and is not used. The "
                     "file is kept as ",
                     kept, "."));
    keyspace.Clear();
  }
  return absl::OkStatus();
}

}  // namespace kv
