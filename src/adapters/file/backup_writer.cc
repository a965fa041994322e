// The index is written last, so a folder without it is no backup, whatever has ended its writer.

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/file/backup_format.h"
#include "adapters/file/files.h"
#include "adapters/os/private_files.h"
#include "adapters/os/standard_files.h"
#include "base/status_macros.h"
#include "clusterkit/file/backup.h"

namespace clusterkit {

struct BackupWriter::Impl {
  static constexpr size_t kBufferBytes = size_t{1} << 20;
  // One sync of the whole file would stall a node that shares the disk.
  static constexpr size_t kBytesBetweenSyncs = size_t{8} << 20;

  std::string Part() const { return absl::StrCat(folder, file::kBackupData, ".part"); }
  uint64_t end() const { return written + buffer.size(); }

  absl::Status Drain() {
    for (std::string_view rest = buffer; !rest.empty() && failure.ok();) {
      const ssize_t done =
          pwrite(data.get(), rest.data(), rest.size(), static_cast<off_t>(written));
      if (done < 0 && errno != EINTR) failure = file::ErrnoStatus("write", Part(), errno);
      if (done <= 0) continue;
      rest.remove_prefix(static_cast<size_t>(done));
      written += static_cast<uint64_t>(done);
    }
    unsynced += buffer.size();
    buffer.clear();
    if (failure.ok() && unsynced >= kBytesBetweenSyncs) {
      unsynced = 0;
      if (fdatasync(data.get()) != 0) failure = file::ErrnoStatus("write", Part(), errno);
    }
    return failure;
  }

  absl::Status Finish() {
    CLUSTERKIT_RETURN_IF_ERROR(Drain());
    index.begins.resize(kSlotCount + 1, written);
    index.info.bytes = written;
    const std::string path = folder + file::kBackupData;
    if (ftruncate(data.get(), static_cast<off_t>(written)) != 0 || fsync(data.get()) != 0)
      return file::ErrnoStatus("write", Part(), errno);
    if (rename(Part().c_str(), path.c_str()) != 0)
      return file::ErrnoStatus("rename", Part(), errno);
    renamed = true;
    CLUSTERKIT_RETURN_IF_ERROR(file::Flush(path));
    file::Descriptor lock;
    const std::string index_path = folder + file::kBackupIndex;
    CLUSTERKIT_RETURN_IF_ERROR(file::ReplaceFile(index_path, FormatBackupIndex(index), lock));
    CLUSTERKIT_RETURN_IF_ERROR(file::Flush(index_path));
    return made_folder ? file::Flush(folder) : absl::OkStatus();
  }

  std::string folder;
  file::BackupIndex index;  // `begins` reaches up to the last slot with a piece.
  file::Descriptor data;
  std::string buffer;
  uint64_t written = 0, unsynced = 0;
  absl::Status failure;
  bool made_folder = false, renamed = false, finished = false;
};

BackupWriter::BackupWriter(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

absl::StatusOr<std::unique_ptr<BackupWriter>> BackupWriter::Create(const std::string& folder,
                                                                   uint64_t id, absl::Time began) {
  if (id == 0 || folder.empty())
    return absl::InvalidArgumentError("a backup needs a folder, and an id that is not zero");
  os::ReserveStandardFiles();
  auto impl = std::make_unique<Impl>();
  impl->folder = file::AbsolutePath(folder);
  while (impl->folder.size() > 1 && impl->folder.back() == '/') impl->folder.pop_back();
  impl->index.info = {id, absl::FromUnixSeconds(absl::ToUnixSeconds(began)), 0};
  // The data of a service is nobody else's business.
  impl->made_folder = mkdir(folder.c_str(), S_IRWXU) == 0;
  if (!impl->made_folder && errno != EEXIST) return file::ErrnoStatus("create", folder, errno);
  CLUSTERKIT_ASSIGN_OR_RETURN(impl->data, file::LockFile(impl->Part()));
  os::Narrow(impl->Part());  // An earlier attempt may have left it.
  std::unique_ptr<BackupWriter> writer(new BackupWriter(std::move(impl)));
  for (const char* name : {file::kBackupIndex, file::kBackupData}) {
    if (access((folder + name).c_str(), F_OK) != 0) continue;
    return absl::AlreadyExistsError(absl::StrCat(
        folder, " holds a backup already, or a part of one, which stays: name another folder"));
  }
  return writer;
}

BackupWriter::~BackupWriter() {
  if (impl_->finished) return;
  if (impl_->renamed) {
    unlink((impl_->folder + file::kBackupIndex).c_str());
    unlink((impl_->folder + file::kBackupData).c_str());
  } else {
    unlink(impl_->Part().c_str());
  }
  if (impl_->made_folder) rmdir(impl_->folder.c_str());
}

absl::Status BackupWriter::Add(SlotId slot, std::string_view piece) {
  std::vector<uint64_t>& begins = impl_->index.begins;
  if (slot.value >= kSlotCount || slot.value + 1U < begins.size() || piece.empty() ||
      piece.size() > kMaxPieceBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("a backup takes its slots in ascending order, in pieces of 1 to ",
                     kMaxPieceBytes, " bytes"));
  }
  begins.resize(slot.value + 1U, impl_->end());
  impl_->buffer += file::PieceHead(impl_->index.info.id, impl_->end(), piece);
  impl_->buffer += piece;
  return impl_->buffer.size() >= Impl::kBufferBytes ? impl_->Drain() : impl_->failure;
}

absl::Status BackupWriter::GoBackTo(SlotId slot) {
  std::vector<uint64_t>& begins = impl_->index.begins;
  if (slot.value >= begins.size()) return impl_->failure;
  CLUSTERKIT_RETURN_IF_ERROR(impl_->Drain());
  impl_->written = begins[slot.value];
  begins.resize(slot.value);
  return absl::OkStatus();
}

absl::StatusOr<BackupInfo> BackupWriter::Finish() {
  if (impl_->failure.ok()) impl_->failure = impl_->Finish();
  CLUSTERKIT_RETURN_IF_ERROR(impl_->failure);
  impl_->finished = true;
  impl_->failure = absl::FailedPreconditionError("the backup is finished");
  return impl_->index.info;
}

}  // namespace clusterkit
