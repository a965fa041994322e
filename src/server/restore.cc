#include "server/restore.h"

#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/file/files.h"
#include "admin/log/sink.h"
#include "base/status_macros.h"
#include "clusterkit/file/backup.h"
#include "process/core/settings.h"

namespace clusterkit {
namespace {

// Until the cluster has its metadata, only this file tells that the node is not to begin empty.
std::string RestoreNotePathOf(const ServerOptions& options) {
  return absl::StrCat(options.directory, "/nodes-", options.port, ".restore");
}

// A power cut may leave the state file empty. FileStateStore then goes on with its synced copy.
bool HasState(const ServerOptions& options) {
  const std::string path = StatePathOf(options);
  std::error_code absent;
  const auto is_filled = [&absent](const std::string& file) {
    return std::filesystem::file_size(file, absent) > 0 && !absent;
  };
  return is_filled(path) || (!absent && is_filled(path + ".synced"));
}

absl::Status NoteRestore(const ServerOptions& options) {
  const std::string path = RestoreNotePathOf(options);
  file::Descriptor lock;
  CLUSTERKIT_RETURN_IF_ERROR(file::ReplaceFile(
      path, "This node was started with --restore, and founds no empty cluster.\n", lock));
  return file::Flush(path);
}

}  // namespace

absl::StatusOr<ServerOptions> WithRestore(ServerOptions options, bool has_data) {
  std::error_code absent;
  const bool noted = std::filesystem::exists(RestoreNotePathOf(options), absent);
  if (options.restore.empty()) {
    // Only a shard that has yet to get its initial data asks for this.
    if (noted && options.service.initial_data.id == 0) {
      options.service.initial_data.status = absl::FailedPreconditionError(absl::StrCat(
          "this node was first started with --restore, which has not ended: start it with the "
          "same --restore, or begin anew in an empty directory, without ",
          RestoreNotePathOf(options)));
    }
    return options;
  }
  const bool is_new = !HasState(options);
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
    SinkOf(options).Warn(absl::AlreadyExistsError(
        "this node has run before, so --restore changes none of its data: to restore anew, start "
        "nodes in empty directories"));
    options.service.initial_data.status = backup.status();
    if (!backup.ok()) return options;
  }
  // A member may have ended its restore long ago, and must start on a full disk too.
  if (absl::Status written = noted ? absl::OkStatus() : NoteRestore(options);
      !written.ok() && is_new)
    return written;
  options.service.initial_data = {backup->info().id,
                                  [reader = *backup](SlotId slot) { return reader.Pieces(slot); }};
  return options;
}

}  // namespace clusterkit
