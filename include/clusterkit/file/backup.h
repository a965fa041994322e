// A backup as a folder: the pieces of each slot, with checksums. docs/backup.md has the format.
//
// `clusterkit-ctl backup` writes such a folder, and ServerOptions::restore reads it. A host without
// a Server gets the pieces from Service::Snapshot, and gives them to ServiceOptions::initial_data.

#ifndef CLUSTERKIT_FILE_BACKUP_H_
#define CLUSTERKIT_FILE_BACKUP_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"

namespace clusterkit {

struct BackupInfo {
  uint64_t id = 0;                       // Random, and not zero.
  absl::Time began = absl::UnixEpoch();  // In whole seconds.
  uint64_t bytes = 0;                    // Of the file with the pieces.
};

// Thread-compatible. All calls wait for the disk. After an error of the disk, which names the file
// and the cause, the writer is of no more use.
class BackupWriter {
 public:
  static constexpr size_t kMaxPieceBytes = size_t{16} << 20;

  // Creates the folder if its parent exists. AlreadyExists: the folder holds a backup, which stays.
  // FailedPrecondition: another writer is at work there. InvalidArgument: `id` is zero.
  static absl::StatusOr<std::unique_ptr<BackupWriter>> Create(const std::string& folder,
                                                              uint64_t id, absl::Time began);
  // Deletes what it has written, unless Finish() has succeeded.
  ~BackupWriter();

  // InvalidArgument: a later slot has pieces, or the piece is empty or has more than
  // kMaxPieceBytes.
  absl::Status Add(SlotId slot, std::string_view piece);
  // Takes back the pieces of this slot and of later ones, so that they can come from another node.
  absl::Status GoBackTo(SlotId slot);
  // The backup is complete, and outlives a power cut. The slots without pieces are empty.
  absl::StatusOr<BackupInfo> Finish();

 private:
  struct Impl;
  explicit BackupWriter(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// Thread-safe. All calls wait for the disk, and none changes the folder.
class BackupReader {
 public:
  // Reads the index. NotFound: the folder holds no backup. DataLoss: the backup is incomplete, or
  // its index is damaged. FailedPrecondition: a later release wrote it. Each message names the
  // file, the cause and the way out.
  static absl::StatusOr<BackupReader> Open(const std::string& folder);

  const BackupInfo& info() const;
  // Reads all pieces. DataLoss: one of them is damaged.
  absl::Status Verify() const;
  // Each call of the result gives the next piece of the slot, and an empty one after the last, or
  // the errors of Verify(). The result may outlive this object.
  absl::AnyInvocable<absl::StatusOr<std::string>()> Pieces(SlotId slot) const;

 private:
  struct Impl;
  explicit BackupReader(std::shared_ptr<const Impl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<const Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_FILE_BACKUP_H_
