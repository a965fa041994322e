#include "server/export.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <ranges>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "adapters/file/files.h"
#include "adapters/file/nodes_conf.h"
#include "adapters/os/private_files.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/file/backup.h"
#include "clusterkit/file/file_state_store.h"
#include "service/migration/former_layout.h"

namespace clusterkit {
namespace {

namespace fs = std::filesystem;

// FileStateStore knows how to read a state file after a power cut or an edit. It also writes, so it
// gets a copy, in `scratch`.
absl::StatusOr<PersistentState> ReadState(const std::string& path, const fs::path& scratch) {
  fs::create_directory(scratch);
  const std::string target = file::FollowLinks(path), copy = scratch / "state";
  for (const char* suffix : {"", ".synced"}) {
    if (fs::exists(target + suffix)) fs::copy_file(target + suffix, copy + suffix);
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::unique_ptr<FileStateStore> store,
                              FileStateStore::Open(copy));
  absl::StatusOr<PersistentState> state = store->Load();
  fs::remove_all(scratch);
  if (state.ok()) return state;
  return absl::DataLossError(absl::StrCat("cannot read ", path, ": ", state.status().message()));
}

absl::Status ExportAll(const ServerOptions& options, StateMachines& machines) {
  const auto state_file = [&](const migration::FormerNode& node) {
    return absl::StrCat(options.directory, "/", node.state_file, "-", options.port, ".conf");
  };
  const std::string own = state_file(migration::FormerNodes().front());
  if (!fs::exists(own)) {
    return absl::NotFoundError(
        absl::StrCat("there is no ", own, ": give the address and the --directory of the node"));
  }
  const absl::StatusOr<file::Descriptor> lock = file::LockIfThere(file::FollowLinks(own) + ".lock");
  if (!lock.ok()) return absl::FailedPreconditionError("the node runs: stop all nodes first");
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<ShardId> stored, machines.Stored());
  if (migration::CheckLayout(stored).ok()) {
    return absl::FailedPreconditionError(
        "this node has no data of a cluster with one shard in each process: only such a node needs "
        "an export, and data in memory needs clusterkit-ctl backup");
  }
  const fs::path folder = options.export_to;
  if (!fs::create_directory(folder) && !fs::is_empty(folder))
    return absl::AlreadyExistsError(
        absl::StrCat(options.export_to, " is not empty: name a new folder"));
  os::Narrow(folder);
  // A merge looks for the node's own export, which therefore comes last.
  for (const migration::FormerNode& node : migration::FormerNodes() | std::views::reverse) {
    const bool is_own = node.store.IsZero();
    if (!is_own && !(fs::exists(state_file(node)) && std::ranges::contains(stored, node.store)))
      continue;
    CLUSTERKIT_ASSIGN_OR_RETURN(const PersistentState state,
                                ReadState(state_file(node), folder / "scratch"));
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::unique_ptr<StateMachine> machine,
                                machines.Open(node.store));
    if (machine == nullptr) return absl::InternalError("StateMachines::Open has returned null");
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::unique_ptr<BackupWriter> writer,
                                BackupWriter::Create(folder / node.folder, /*id=*/1, absl::Now()));
    CLUSTERKIT_RETURN_IF_ERROR(migration::ExportCopy(
        FormatNodesConf(state), *machine,
        [&](SlotId slot, std::string_view piece) { return writer->Add(slot, piece); }));
    CLUSTERKIT_RETURN_IF_ERROR(writer->Finish().status());
  }
  return absl::CancelledError(absl::StrCat("the export in ", options.export_to,
                                           " is complete, and no node was started: when all nodes "
                                           "are exported, run clusterkit-ctl merge"));
}

}  // namespace

absl::Status ExportNode(const ServerOptions& options, StateMachines& machines) {
  return Guarded([&] { return ExportAll(options, machines); });
}

}  // namespace clusterkit
