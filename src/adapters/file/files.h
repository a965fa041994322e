// Whole files, with errors that name path and cause.

#ifndef CLUSTERKIT_ADAPTERS_FILE_FILES_H_
#define CLUSTERKIT_ADAPTERS_FILE_FILES_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace clusterkit::file {

// A descriptor that closes itself. Closed in child processes that run another program.
class Descriptor {
 public:
  Descriptor() = default;
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept;
  Descriptor& operator=(Descriptor&& other) noexcept;
  ~Descriptor();

  int get() const { return fd_; }
  // -1, with errno, if closing failed: a write error may show as late as here.
  int Close();

 private:
  int fd_ = -1;
};

// NotFound, PermissionDenied, otherwise Unavailable: "open /x/y: permission denied".
absl::Status ErrnoStatus(std::string_view action, const std::string& path, int error);

// Takes an exclusive lock on a file that is created for it. It is held until the descriptor is
// closed, and ends with the process. FailedPrecondition: somebody else holds it.
absl::StatusOr<Descriptor> LockFile(const std::string& path);

// The same lock on a file that exists, as redis-server takes it on its nodes.conf. A closed
// descriptor if the file cannot be opened or its file system has no locks.
absl::StatusOr<Descriptor> LockIfThere(const std::string& path);

// A number that differs for a copy of the file: of its inode, and of its birth time where the file
// system keeps one. Zero if the file cannot be examined.
uint64_t IdentityOf(const Descriptor& file);

// A path that leads to the same place after a change of the working directory. Links stay.
std::string AbsolutePath(const std::string& path);

// Where a symbolic link leads in the end, whether or not a file is there. Other paths stay.
std::string FollowLinks(const std::string& path);

// DataLoss if the file is larger than `max_bytes`.
absl::StatusOr<std::string> ReadFile(const std::string& path, size_t max_bytes);
// The same for a file that is open already. `path` names it in errors.
absl::StatusOr<std::string> ReadToEnd(int descriptor, const std::string& path, size_t max_bytes);

// Makes the content and the name of an existing file outlive a power cut.
absl::Status Flush(const std::string& path);

// Both replace a file as a whole: whoever reads it meanwhile finds the old content or the new one.
// The caller is the only one who replaces this file; what a crash left of <path>.tmp is
// overwritten. The new file gets the narrowed mode (see os::Narrowed) and, if allowed, the owner of
// the old one. It is locked before it has the name, and `lock` holds that lock from then on.
//
// A file that is a mount point, as in a container, cannot be replaced: see OverwriteDurably.

// The new content outlives this process, but not a power cut: the file may then be cut off or
// empty.
absl::Status ReplaceFile(const std::string& path, std::string_view content, Descriptor& lock);

// The new content outlives a power cut, too, and is also found under the name `copy`, which later
// calls of ReplaceFile leave alone. False: this file system has no second names for a file.
absl::StatusOr<bool> ReplaceFileDurably(const std::string& path, const std::string& copy,
                                        std::string_view content, Descriptor& lock);

// Whether the error of a replacement says that the file is a mount point.
bool IsMountPoint(const absl::Status& error);
// Replaces `copy` durably, and then writes into the file at `path`. A crash in between leaves the
// old content there; a power cut may spoil the file, but not the copy.
absl::Status OverwriteDurably(const std::string& path, const std::string& copy,
                              std::string_view content);

}  // namespace clusterkit::file

#endif  // CLUSTERKIT_ADAPTERS_FILE_FILES_H_
