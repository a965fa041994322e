#include "adapters/file/files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/os/private_files.h"
#include "adapters/os/shortage.h"
#include "base/status_macros.h"
#include "base/strings.h"

namespace clusterkit::file {
namespace {

constexpr mode_t kMode = os::kPrivateFile;

template <typename Call>
auto Retry(Call call) {
  auto result = call();
  while (result == -1 && errno == EINTR) result = call();
  return result;
}

absl::Status WriteAll(int fd, std::string_view content, const std::string& path) {
  while (!content.empty()) {
    const ssize_t written = Retry([&] { return write(fd, content.data(), content.size()); });
    if (written < 0) return ErrnoStatus("write", path, errno);
    content.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

// The descriptor holds a lock on the new file.
absl::StatusOr<Descriptor> WriteNewFile(const std::string& path, const std::string& like,
                                        std::string_view content, bool flush) {
  Descriptor file(Retry([&] {
    return open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, kMode);
  }));
  if (file.get() < 0) return ErrnoStatus("open", path, errno);
  if (struct stat old = {}; stat(like.c_str(), &old) == 0 && S_ISREG(old.st_mode)) {
    // Neither is worth a failed save.
    std::ignore = fchown(file.get(), old.st_uid, old.st_gid);
    std::ignore = fchmod(file.get(), os::Narrowed(old.st_mode & ACCESSPERMS));
  }
  CLUSTERKIT_RETURN_IF_ERROR(WriteAll(file.get(), content, path));
  if (flush && Retry([&] { return fsync(file.get()); }) != 0) {
    return ErrnoStatus("fsync", path, errno);
  }
#ifdef __SANITIZE_THREAD__
  // TSan sees neither fcntl() make a descriptor nor libuv close one, and would take this number for
  // that of another thread's socket.
  Descriptor lock(open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
#else
  Descriptor lock(fcntl(file.get(), F_DUPFD_CLOEXEC, 0));
#endif
  if (lock.get() >= 0) flock(lock.get(), LOCK_EX | LOCK_NB);
  if (file.Close() != 0) return ErrnoStatus("close", path, errno);
  return lock;
}

absl::Status SyncDirectoryOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  const Descriptor dir(
      Retry([&] { return open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); }));
  if (dir.get() < 0) return ErrnoStatus("open", directory, errno);
  if (Retry([&] { return fsync(dir.get()); }) != 0) return ErrnoStatus("fsync", directory, errno);
  return absl::OkStatus();
}

// To change places with the old file costs a tenth of replacing it: some file systems (ext4) write
// the new content to the disk before they let go of the old.
bool TakePlaceOf(const std::string& path, const std::string& temporary) {
  const auto change_places = [&] {
    return renameat2(AT_FDCWD, temporary.c_str(), AT_FDCWD, path.c_str(), RENAME_EXCHANGE) == 0;
  };
  if (change_places()) {
    if (unlink(temporary.c_str()) == 0) return true;
    if (!change_places()) return false;  // It was no file.
  }
  // There is nothing to change places with, or this file system cannot do it.
  return rename(temporary.c_str(), path.c_str()) == 0;
}

absl::Status Replace(const std::string& path, std::string_view content, bool flush,
                     Descriptor& lock) {
  const std::string temporary = path + ".tmp";
  // A crash in ReplaceFileDurably can leave it as a second name of the file that is to be replaced.
  unlink(temporary.c_str());
  absl::StatusOr<Descriptor> written = WriteNewFile(temporary, path, content, flush);
  absl::Status status = written.status();
  if (status.ok() && !TakePlaceOf(path, temporary)) {
    const bool mounted = errno == EBUSY;
    status = ErrnoStatus("rename", path, errno);
    if (mounted) status = absl::AbortedError(status.message());
  }
  if (status.ok()) {
    lock = *std::move(written);
  } else {
    unlink(temporary.c_str());
  }
  return status;
}

}  // namespace

Descriptor::Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}

Descriptor& Descriptor::operator=(Descriptor&& other) noexcept {
  std::swap(fd_, other.fd_);
  return *this;
}

Descriptor::~Descriptor() { Close(); }

int Descriptor::Close() { return fd_ < 0 ? 0 : close(std::exchange(fd_, -1)); }

absl::Status ErrnoStatus(std::string_view action, const std::string& path, int error) {
  std::string reason = std::generic_category().message(error);
  if (!reason.empty()) reason[0] = static_cast<char>(std::tolower(reason[0]));
  const std::string text = absl::StrCat(Av(action), " ", path, ": ", reason, os::WayOut(error));
  if (error == ENOENT) return absl::NotFoundError(text);
  if (error == EACCES || error == EPERM || error == EROFS) return absl::PermissionDeniedError(text);
  return absl::UnavailableError(text);
}

absl::StatusOr<Descriptor> LockFile(const std::string& path) {
  Descriptor file(Retry([&] { return open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, kMode); }));
  if (file.get() < 0) return ErrnoStatus("open", path, errno);
  if (Retry([&] { return flock(file.get(), LOCK_EX | LOCK_NB); }) == 0) return file;
  if (errno != EWOULDBLOCK) return ErrnoStatus("lock", path, errno);
  return absl::FailedPreconditionError(absl::StrCat(path, " is held by another process"));
}

absl::StatusOr<Descriptor> LockIfThere(const std::string& path) {
  // NFS locks only what is open for writing.
  Descriptor file(Retry([&] { return open(path.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC); }));
  if (file.get() < 0) {
    file = Descriptor(Retry([&] { return open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC); }));
  }
  if (file.get() < 0 && (errno == EMFILE || errno == ENFILE)) {
    return ErrnoStatus("open", path, errno);
  }
  if (file.get() < 0) return Descriptor();
  if (Retry([&] { return flock(file.get(), LOCK_EX | LOCK_NB); }) == 0) return file;
  if (errno != EWOULDBLOCK) return Descriptor();
  return absl::FailedPreconditionError(
      absl::StrCat(path, " is in use by another process, such as a redis-server: stop that ",
                   "process, or give this node a state file of its own"));
}

uint64_t IdentityOf(const Descriptor& file) {
  struct statx about {};
  if (statx(file.get(), "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &about) != 0) return 0;
  if ((about.stx_mask & STATX_BTIME) == 0) return about.stx_ino;
  const auto seconds = static_cast<uint64_t>(about.stx_btime.tv_sec);
  return about.stx_ino * 0x9e3779b97f4a7c15 + seconds * 1'000'000'000 + about.stx_btime.tv_nsec;
}

std::string AbsolutePath(const std::string& path) {
  std::error_code error;
  std::filesystem::path whole = std::filesystem::current_path(error);
  // A process may have been started in a directory that it is not allowed to reach by name.
  if (error || path.empty() || access(whole.c_str(), X_OK) != 0) return path;
  for (const std::filesystem::path& part : std::filesystem::path(path)) {
    if (part != ".") whole /= part;
  }
  return whole.string();
}

std::string FollowLinks(const std::string& path) {
  constexpr int kMostLinks = 40;  // As the kernel, which refuses a longer chain later.
  std::filesystem::path at = path;
  for (int links = 0; links < kMostLinks; ++links) {
    std::error_code error;
    const std::filesystem::path target = std::filesystem::read_symlink(at, error);
    if (error) return at.string();
    at = at.parent_path() / target;
  }
  return path;
}

absl::StatusOr<std::string> ReadFile(const std::string& path, size_t max_bytes) {
  const Descriptor file(Retry([&] { return open(path.c_str(), O_RDONLY | O_CLOEXEC); }));
  if (file.get() < 0) return ErrnoStatus("open", path, errno);
  return ReadToEnd(file.get(), path, max_bytes);
}

absl::StatusOr<std::string> ReadToEnd(int descriptor, const std::string& path, size_t max_bytes) {
  std::string content;
  char buffer[size_t{64} << 10];
  while (true) {
    const ssize_t size = Retry([&] { return read(descriptor, buffer, sizeof(buffer)); });
    if (size < 0) return ErrnoStatus("read", path, errno);
    if (size == 0) return content;
    content.append(buffer, static_cast<size_t>(size));
    if (content.size() > max_bytes) {
      return absl::DataLossError(absl::StrCat(path, ": larger than ", max_bytes, " bytes"));
    }
  }
}

absl::Status Flush(const std::string& path) {
  const Descriptor file(Retry([&] { return open(path.c_str(), O_RDONLY | O_CLOEXEC); }));
  if (file.get() < 0) return ErrnoStatus("open", path, errno);
  if (Retry([&] { return fsync(file.get()); }) == 0) return SyncDirectoryOf(path);
  // Such a file system has nothing to write.
  return errno == EROFS || errno == EINVAL ? absl::OkStatus() : ErrnoStatus("fsync", path, errno);
}

absl::Status ReplaceFile(const std::string& path, std::string_view content, Descriptor& lock) {
  return Replace(path, content, /*flush=*/false, lock);
}

// The content is flushed before the rename: some file systems make a rename durable first.
absl::StatusOr<bool> ReplaceFileDurably(const std::string& path, const std::string& copy,
                                        std::string_view content, Descriptor& lock) {
  CLUSTERKIT_RETURN_IF_ERROR(Replace(path, content, /*flush=*/true, lock));
  const std::string temporary = path + ".tmp";
  const bool copied =
      link(path.c_str(), temporary.c_str()) == 0 && rename(temporary.c_str(), copy.c_str()) == 0;
  if (!copied) unlink(temporary.c_str());
  CLUSTERKIT_RETURN_IF_ERROR(SyncDirectoryOf(path));
  return copied;
}

bool IsMountPoint(const absl::Status& error) { return absl::IsAborted(error); }

absl::Status OverwriteDurably(const std::string& path, const std::string& copy,
                              std::string_view content) {
  Descriptor lock_of_copy;
  CLUSTERKIT_RETURN_IF_ERROR(Replace(copy, content, /*flush=*/true, lock_of_copy));
  CLUSTERKIT_RETURN_IF_ERROR(SyncDirectoryOf(copy));
  const Descriptor file(Retry([&] { return open(path.c_str(), O_WRONLY | O_CLOEXEC); }));
  struct stat old = {};
  if (file.get() < 0 || fstat(file.get(), &old) != 0) return ErrnoStatus("open", path, errno);
  // Empty lines cover the rest of a longer text, so that one write leaves a whole file.
  std::string padded(content);
  padded.resize(std::max(content.size(), static_cast<size_t>(old.st_size)), '\n');
  // A full disk must refuse the write before the write has spoilt the old text.
  const auto size = static_cast<off_t>(padded.size());
  if (Retry([&] { return fallocate(file.get(), FALLOC_FL_KEEP_SIZE, 0, size); }) != 0 &&
      (errno == ENOSPC || errno == EDQUOT)) {
    return ErrnoStatus("fallocate", path, errno);
  }
  CLUSTERKIT_RETURN_IF_ERROR(WriteAll(file.get(), padded, path));
  if (Retry([&] { return ftruncate(file.get(), static_cast<off_t>(content.size())); }) != 0 ||
      Retry([&] { return fsync(file.get()); }) != 0) {
    return ErrnoStatus("fsync", path, errno);
  }
  return absl::OkStatus();
}

}  // namespace clusterkit::file
