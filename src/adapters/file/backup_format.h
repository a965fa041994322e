// The two files of a backup.
//
// backup.data holds the pieces of all slots in ascending order. Before each piece stand its length
// in four bytes and a checksum in eight, both with the low byte first. The checksum is the piece's
// CRC-64/XZ, XOR the backup's id, XOR the offset of that length in the file. The last byte of a
// piece is `d` for a piece of the state machine, or `r` for a piece of the table of remembered
// writes.
//
// backup.index holds words: `clusterkit backup 1`, `id` and a random number, `began` and a Unix
// time, `slots` and the bytes of each of the 16,384 slots in backup.data, and `checksum` with the
// CRC-64/XZ, in hex, of the words before it, joined by single spaces.

#ifndef CLUSTERKIT_ADAPTERS_FILE_BACKUP_FORMAT_H_
#define CLUSTERKIT_ADAPTERS_FILE_BACKUP_FORMAT_H_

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

#endif  // CLUSTERKIT_ADAPTERS_FILE_BACKUP_FORMAT_H_
