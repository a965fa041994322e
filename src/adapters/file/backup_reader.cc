#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/file/backup_format.h"
#include "adapters/file/files.h"
#include "adapters/os/standard_files.h"
#include "base/status_macros.h"
#include "clusterkit/file/backup.h"

namespace clusterkit {
namespace {

constexpr size_t kMostIndexBytes = size_t{1} << 20;
constexpr char kCopyAgain[] = ": copy the backup again, or take another one";

}  // namespace

struct BackupReader::Impl {
  absl::StatusOr<std::string> ReadAt(uint64_t offset, size_t size) const {
    std::string bytes(size, '\0');
    for (size_t done = 0; done < size;) {
      const ssize_t got =
          pread(data.get(), bytes.data() + done, size - done, static_cast<off_t>(offset + done));
      if (got < 0 && errno != EINTR) return file::ErrnoStatus("read", path, errno);
      if (got == 0) return absl::DataLossError(absl::StrCat(path, " is cut off", kCopyAgain));
      if (got > 0) done += static_cast<size_t>(got);
    }
    return bytes;
  }

  // Advances `offset` past the piece.
  absl::StatusOr<std::string> ReadPiece(SlotId slot, uint64_t& offset) const {
    const uint64_t left = index.begins[slot.value + 1] - offset;
    if (left == 0) return std::string();
    const auto damage = [&] {
      return absl::DataLossError(absl::StrCat(path, " is damaged in slot ", slot.value,
                                              ", after byte ", offset, kCopyAgain));
    };
    if (left <= file::kPieceHeadBytes) return damage();
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::string head, ReadAt(offset, file::kPieceHeadBytes));
    const size_t length = file::PieceLength(head);
    if (length == 0 || length > BackupWriter::kMaxPieceBytes || length > left - head.size())
      return damage();
    CLUSTERKIT_ASSIGN_OR_RETURN(std::string piece, ReadAt(offset + head.size(), length));
    if (file::PieceHead(index.info.id, offset, piece) != head) return damage();
    offset += head.size() + length;
    return piece;
  }

  file::BackupIndex index;
  std::string path;
  file::Descriptor data;
};

absl::StatusOr<BackupReader> BackupReader::Open(const std::string& folder) {
  os::ReserveStandardFiles();
  auto impl = std::make_shared<Impl>();
  impl->path = folder + file::kBackupData;
  const std::string index_path = folder + file::kBackupIndex;
  const absl::StatusOr<std::string> text = file::ReadFile(index_path, kMostIndexBytes);
  if (absl::IsNotFound(text.status())) {
    if (access(impl->path.c_str(), F_OK) == 0) {
      return absl::DataLossError(
          absl::StrCat("the backup is incomplete, since ", index_path, " is missing", kCopyAgain));
    }
    return absl::NotFoundError(absl::StrCat(
        folder, " holds no backup: name the folder that `clusterkit-ctl ADDRESS backup` has made"));
  }
  CLUSTERKIT_RETURN_IF_ERROR(text.status());
  absl::StatusOr<file::BackupIndex> index = file::ParseBackupIndex(*text);
  if (!index.ok()) {
    const bool newer = absl::IsFailedPrecondition(index.status());
    return absl::Status(index.status().code(),
                        absl::StrCat(index_path, " ", index.status().message(),
                                     newer ? ": run the newer release that wrote it" : kCopyAgain));
  }
  impl->index = *std::move(index);
  impl->data = file::Descriptor(open(impl->path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat found = {};
  if (impl->data.get() < 0 || fstat(impl->data.get(), &found) != 0) {
    if (errno != ENOENT) return file::ErrnoStatus("open", impl->path, errno);
    return absl::DataLossError(
        absl::StrCat("the backup is incomplete, since ", impl->path, " is missing", kCopyAgain));
  }
  if (std::cmp_not_equal(found.st_size, impl->index.info.bytes)) {
    return absl::DataLossError(
        absl::StrCat("the backup is incomplete or damaged, since ", impl->path, " has ",
                     found.st_size, " bytes instead of ", impl->index.info.bytes, kCopyAgain));
  }
  return BackupReader(std::move(impl));
}

const BackupInfo& BackupReader::info() const { return impl_->index.info; }

absl::Status BackupReader::Verify() const {
  uint64_t offset = 0;
  for (SlotId slot; slot.value < kSlotCount; ++slot.value) {
    while (offset < impl_->index.begins[slot.value + 1])
      CLUSTERKIT_RETURN_IF_ERROR(impl_->ReadPiece(slot, offset).status());
  }
  return absl::OkStatus();
}

absl::AnyInvocable<absl::StatusOr<std::string>()> BackupReader::Pieces(SlotId slot) const {
  if (slot.value >= kSlotCount) return [slot] { return MakeSlotId(slot.value).status(); };
  return [impl = impl_, slot, offset = impl_->index.begins[slot.value]]() mutable {
    return impl->ReadPiece(slot, offset);
  };
}

}  // namespace clusterkit
