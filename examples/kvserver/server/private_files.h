// Files that belong to one server, and that other users of the machine cannot read.

#ifndef KVSERVER_SERVER_PRIVATE_FILES_H_
#define KVSERVER_SERVER_PRIVATE_FILES_H_

#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kv {

// Owns a file descriptor.
class OpenFile {
 public:
  OpenFile() = default;
  explicit OpenFile(int fd) : fd_(fd) {}
  OpenFile(OpenFile&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  OpenFile& operator=(OpenFile&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  OpenFile(const OpenFile&) = delete;
  OpenFile& operator=(const OpenFile&) = delete;
  ~OpenFile();

  // Opens the file for writing, with further `flags` of open(2). A new file gets the mode 0600.
  static absl::StatusOr<OpenFile> Create(const std::string& path, int flags);

  int fd() const { return fd_; }
  bool is_open() const { return fd_ >= 0; }
  absl::Status Write(std::string_view bytes) const;
  absl::Status Sync() const;

 private:
  int fd_ = -1;
};

// Makes the names in the directory of `path` durable.
absl::Status SyncDirectoryOf(const std::string& path);

// Returns when the file and its name are durable. A crash may leave a part of the text.
absl::Status WriteDurably(const std::string& path, std::string_view text);

// Keeps other servers from the name `path`, which `directive` has set, while the result lives.
// FailedPrecondition: another server has that name. A server that may not create files in the
// directory can replace none either, and gets a result that is not open.
absl::StatusOr<OpenFile> LockName(const std::string& path, std::string_view directive);

}  // namespace kv

#endif  // KVSERVER_SERVER_PRIVATE_FILES_H_
