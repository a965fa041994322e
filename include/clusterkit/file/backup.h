// Writes and reads backups. A backup is a folder that holds the snapshot of each slot as a sequence
// of pieces (see StateMachine::Copy), with checksums. docs/backup.md is the manual.
//
// Most programs do not need this header, because `clusterkit-ctl backup` writes a backup and
// ServerOptions::restore reads one. A program without a Server gets the pieces from
// Service::Snapshot, and restores them through ServiceOptions::initial_data. To check a backup:
//
//   auto reader = clusterkit::BackupReader::Open("backups/monday");
//   absl::Status intact = reader.ok() ? reader->Verify() : reader.status();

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
  uint64_t id = 0;                       // Identifies the backup. Random, and not zero.
  absl::Time began = absl::UnixEpoch();  // When the backup began, in whole seconds.
  uint64_t bytes = 0;                    // The size of the file that holds the pieces.
};

// Writes one backup. Only one thread may use a writer at a time, and all calls block on the disk.
// After a disk error, whose message names the file and the cause, the writer is unusable.
class BackupWriter {
 public:
  static constexpr size_t kMaxPieceBytes = size_t{16} << 20;

  // Begins a backup in `folder`. Creates the folder if necessary, but not its parent.
  //
  // Errors:
  // - AlreadyExists: the folder holds a backup, which is left untouched.
  // - FailedPrecondition: another writer is using the folder.
  // - InvalidArgument: `id` is zero.
  static absl::StatusOr<std::unique_ptr<BackupWriter>> Create(const std::string& folder,
                                                              uint64_t id, absl::Time began);
  // Deletes what this writer has written, unless Finish() has succeeded.
  ~BackupWriter();

  // Appends a piece to a slot. Add the slots in ascending order. Returns InvalidArgument if a later
  // slot has pieces already, or if the piece is empty or longer than kMaxPieceBytes.
  absl::Status Add(SlotId slot, std::string_view piece);
  // Discards the pieces of this slot and of all later slots, so that you can fetch them again from
  // another node.
  absl::Status GoBackTo(SlotId slot);
  // Completes the backup, which from then on survives a power cut. A slot without pieces is empty.
  absl::StatusOr<BackupInfo> Finish();

 private:
  struct Impl;
  explicit BackupWriter(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// Reads one backup. All functions are thread-safe and block on the disk. None changes the folder.
class BackupReader {
 public:
  // Opens a backup and reads its index. Each error message names the file, the cause and the
  // remedy.
  //
  // Errors:
  // - NotFound: the folder holds no backup.
  // - DataLoss: the backup is incomplete, or its index is damaged.
  // - FailedPrecondition: a later release wrote the backup.
  static absl::StatusOr<BackupReader> Open(const std::string& folder);

  const BackupInfo& info() const;
  // Reads all pieces and checks them. Returns DataLoss if a piece is damaged.
  absl::Status Verify() const;
  // Returns a function that yields the slot's next piece on each call, and an empty string after
  // the last piece. The function returns the same errors as Verify(), and may outlive this reader.
  absl::AnyInvocable<absl::StatusOr<std::string>()> Pieces(SlotId slot) const;

 private:
  struct Impl;
  explicit BackupReader(std::shared_ptr<const Impl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<const Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_FILE_BACKUP_H_
