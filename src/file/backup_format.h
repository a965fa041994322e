// The two files of a backup. docs/backup.md describes them.

#ifndef CLUSTERKIT_FILE_BACKUP_FORMAT_H_
#define CLUSTERKIT_FILE_BACKUP_FORMAT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/file/backup.h"

namespace clusterkit::file {

inline constexpr char kBackupIndex[] = "/backup.index", kBackupData[] = "/backup.data";
// Before each piece: its length and its checksum.
inline constexpr size_t kPieceHeadBytes = 12;

struct BackupIndex {
  BackupInfo info;
  std::vector<uint64_t> begins;  // The offset of each slot, and then the end of the file.
};

std::string FormatBackupIndex(const BackupIndex& index);
// The errors of BackupReader::Open, without the name of the file.
absl::StatusOr<BackupIndex> ParseBackupIndex(std::string_view text);

// The checksum also covers the backup and the offset, so a sound piece in a wrong place is damage.
std::string PieceHead(uint64_t backup, uint64_t offset, std::string_view piece);
size_t PieceLength(std::string_view head);

}  // namespace clusterkit::file

#endif  // CLUSTERKIT_FILE_BACKUP_FORMAT_H_
