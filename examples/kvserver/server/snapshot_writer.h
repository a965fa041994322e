// Writes the data set into a snapshot file, at once or in the background.

#ifndef KVSERVER_SERVER_SNAPSHOT_WRITER_H_
#define KVSERVER_SERVER_SNAPSHOT_WRITER_H_

#include <uv.h>

#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "kvserver/data/keyspace.h"
#include "kvserver/data/rdb_encoder.h"
#include "kvserver/server/loop_handles.h"

namespace kv {

// In the background a snapshot is taken in steps while requests go on, as for a replica, and
// written by a thread of libuv's pool. That takes memory for what the disk has not taken yet, and
// for old versions of keys that change meanwhile. Data thread only.
class SnapshotWriter {
 public:
  using Done = std::function<void(const absl::Status&)>;

  // `before_commit` is called right before a file takes its name.
  SnapshotWriter(uv_loop_t* loop, Keyspace& keyspace, std::function<void()> before_commit = [] {});
  ~SnapshotWriter();
  SnapshotWriter(const SnapshotWriter&) = delete;
  SnapshotWriter& operator=(const SnapshotWriter&) = delete;

  // Returns when the file is on the disk.
  absl::Status Write(const std::string& path, const RdbHead& head);

  // Requires that neither this nor another snapshot of the keyspace is in progress.
  void Begin(const std::string& path, const RdbHead& head, Done done);
  // Afterwards the file takes the place of no other, and `done` is not called.
  void Cancel();
  bool in_progress() const { return job_ != nullptr; }
  // Whether the file of the last Begin may have taken its name.
  bool committed() const { return committed_; }

 private:
  struct Job;  // Outlives this object while the pool is at work on it.

  void Advance();
  void HandToDisk();
  void OnWritten();

  uv_loop_t* loop_;
  Keyspace& keyspace_;
  std::function<void()> before_commit_;
  Done done_;
  Job* job_ = nullptr;
  std::optional<RdbEncoder> encoder_;  // While there is more to encode.
  std::string chunk_;                  // Encoded, and not given to the disk yet.
  bool committed_ = false;
  LoopTimer timer_;
};

}  // namespace kv

#endif  // KVSERVER_SERVER_SNAPSHOT_WRITER_H_
