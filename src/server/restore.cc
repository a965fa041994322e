#include "server/restore.h"

#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/file/backup.h"

namespace clusterkit {

std::string StatePathOf(const ServerOptions& options) {
  return absl::StrCat(options.directory, "/nodes-", options.port, ".conf");
}

absl::StatusOr<ServerOptions> WithRestore(ServerOptions options, bool has_data) {
  if (options.restore.empty()) return options;
  if (!options.node.allow_record || (options.seeds.empty() && options.founders.empty())) {
    return absl::InvalidArgumentError(
        "--restore founds a cluster with a record: name --seeds or founders, without --no-record");
  }
  std::error_code absent;
  const bool is_new = std::filesystem::file_size(StatePathOf(options), absent) == 0 || absent;
  if (is_new && has_data) {
    return absl::FailedPreconditionError(
        "--restore never overwrites data, and this node has some: give it an empty --directory");
  }
  absl::StatusOr<BackupReader> backup = BackupReader::Open(options.restore);
  if (is_new) {
    CLUSTERKIT_RETURN_IF_ERROR(backup.status());
    CLUSTERKIT_RETURN_IF_ERROR(backup->Verify());
  } else {
    // The node needs the backup only if it was stopped during the restore, and says so then.
    options.service.on_notice(absl::AlreadyExistsError(
        "this node has run before, so --restore changes none of its data: to restore anew, start "
        "nodes in empty directories"));
    options.service.initial_data.status = backup.status();
    if (!backup.ok()) return options;
  }
  options.service.initial_data = {backup->info().id,
                                  [reader = *backup](SlotId slot) { return reader.Pieces(slot); }};
  return options;
}

}  // namespace clusterkit
