#include "kvserver/server/private_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace kv {

OpenFile::~OpenFile() {
  if (fd_ >= 0) close(fd_);
}

absl::StatusOr<OpenFile> OpenFile::Create(const std::string& path, int flags) {
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0600);
  if (fd < 0) return absl::ErrnoToStatus(errno, "can't open " + path);
  return OpenFile(fd);
}

absl::Status OpenFile::Write(std::string_view bytes) const {
  while (!bytes.empty()) {
    const ssize_t written = write(fd_, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return absl::ErrnoToStatus(errno, "can't write");
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

absl::Status OpenFile::Sync() const {
  return fdatasync(fd_) == 0 ? absl::OkStatus() : absl::ErrnoToStatus(errno, "can't sync");
}

absl::Status SyncDirectoryOf(const std::string& path) {
  const std::filesystem::path name = std::filesystem::path(path).replace_filename(".");
  const OpenFile directory(open(name.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.is_open() && fsync(directory.fd()) == 0) return absl::OkStatus();
  return absl::ErrnoToStatus(errno, "can't sync the directory");
}

absl::Status WriteDurably(const std::string& path, std::string_view text) {
  const absl::StatusOr<OpenFile> file = OpenFile::Create(path, O_TRUNC);
  if (!file.ok()) return file.status();
  absl::Status status = file->Write(text);
  status.Update(file->Sync());
  status.Update(SyncDirectoryOf(path));
  return status;
}

absl::StatusOr<OpenFile> LockName(const std::string& path, std::string_view directive) {
  const std::string name = path + ".lock";
  absl::StatusOr<OpenFile> lock = OpenFile::Create(name, 0);
  if (!lock.ok() && !absl::IsResourceExhausted(lock.status()) && access(name.c_str(), F_OK) != 0)
    return OpenFile();
  if (!lock.ok() || flock(lock->fd(), LOCK_EX | LOCK_NB) == 0) return lock;
  if (errno != EWOULDBLOCK) return absl::ErrnoToStatus(errno, "can't lock " + name);
  return absl::FailedPreconditionError(
      absl::StrCat("Another server keeps its data in ", path,
                   ", and each would overwrite the other's. Give each server its own dir or ",
                   std::string(directive), "."));
}

}  // namespace kv
