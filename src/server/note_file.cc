#include "server/note_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>

#include "file/files.h"

namespace clusterkit {
namespace {

// A store into a mapping raises SIGBUS if it needs a new block on a full disk. A file system that
// copies on write needs one again and again. An overlay hides its base, which is mostly ext4 or
// XFS.
bool OverwritesInPlace(const struct statfs& system) {
  return system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC ||
         system.f_type == TMPFS_MAGIC || system.f_type == OVERLAYFS_SUPER_MAGIC;
}

}  // namespace

NoteFile::~NoteFile() {
  if (!words_.empty()) munmap(words_.data(), words_.size_bytes());
}

absl::Status NoteFile::Open(const std::string& path, size_t words) {
  const file::Descriptor notes(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (notes.get() < 0) return file::ErrnoStatus("open", path, errno);
  struct statfs system = {};
  if (fstatfs(notes.get(), &system) != 0) return file::ErrnoStatus("examine", path, errno);
  if (!OverwritesInPlace(system))
    return absl::UnimplementedError(path + " is not on ext4, XFS, tmpfs or overlayfs");
  // The write gives the file all its blocks, also if it had holes or shared them with a clone.
  std::string bytes(words * sizeof(uint64_t), '\0');
  if (pread(notes.get(), bytes.data(), bytes.size(), 0) < 0)
    return file::ErrnoStatus("read", path, errno);
  const ssize_t written = pwrite(notes.get(), bytes.data(), bytes.size(), 0);
  if (written != std::ssize(bytes))
    return file::ErrnoStatus("write", path, written < 0 ? errno : ENOSPC);
  void* memory = mmap(nullptr, bytes.size(), PROT_READ | PROT_WRITE, MAP_SHARED, notes.get(), 0);
  if (memory == MAP_FAILED) return file::ErrnoStatus("map", path, errno);
  words_ = {static_cast<uint64_t*>(memory), words};
  return absl::OkStatus();
}

}  // namespace clusterkit
