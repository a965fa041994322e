#ifndef KVSERVER_SERVER_FILES_FOUND_H_
#define KVSERVER_SERVER_FILES_FOUND_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvserver/server/config.h"

namespace kv {

// Data in the server's directory that others have put there, and that must not get lost.

// Tells a file from another one under the same name, and from itself after a change.
struct FileStamp {
  uint64_t inode = 0;
  int64_t size = 0;
  int64_t changed_ns = 0;  // unix time
  friend bool operator==(const FileStamp&, const FileStamp&) = default;
};
// Nothing if there is no such file.
std::optional<FileStamp> StampOfFile(const std::string& path);

// Gives the file a second name, "<path>.kept-<number>", under which it outlasts the next snapshot,
// and returns that name. Takes no room until then. Where no hard link is allowed it is a copy.
absl::StatusOr<std::string> KeepFile(const std::string& path);

// FailedPrecondition if the working directory has an append-only file of Redis with data that the
// snapshot may lack. `snapshot_taken_s` is the unix time in the snapshot's head; 0: unknown.
absl::Status CheckNoAppendOnlyFile(const Config& config, int64_t snapshot_taken_s);

}  // namespace kv

#endif  // KVSERVER_SERVER_FILES_FOUND_H_
