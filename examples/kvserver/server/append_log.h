// The append-only log, from which a server gets its writes back after a crash.

#ifndef KVSERVER_SERVER_APPEND_LOG_H_
#define KVSERVER_SERVER_APPEND_LOG_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvserver/commands/command.h"
#include "kvserver/data/rdb_encoder.h"
#include "kvserver/server/log_records.h"
#include "kvserver/server/private_files.h"
#include "kvserver/server/snapshot_writer.h"

namespace kv {

class Server;

// The log consists of numbered parts. Part N has a file of records, "N.log", and may have a base,
// "N.rdb", which is a snapshot of the moment at which those records begin. The data is the latest
// base with the records of its part and of all later parts. A rewrite begins a part, writes the
// base of that part in the background, and then removes the earlier parts.
//
// The records also say which data they make, so a restarted node can go on with its replication,
// and can stay in the in-sync set. Data thread only.
class AppendLog {
 public:
  using Progress = absl::FunctionRef<void(size_t read, size_t all)>;

  explicit AppendLog(Server& server);

  // --- At the start ---
  // Returns the path of the latest base, or nothing if there is no log. FailedPrecondition: another
  // server uses the log, or `appendonly` is off although there is a log that may be this server's.
  absl::StatusOr<std::string> FindBase();
  // Applies the records to that base, whose head is `head`, and updates `head`. Cuts off a torn
  // last record.
  absl::Status Replay(RdbHead& head, Progress progress);
  // The copy number of the replayed data. Zero: writes that were confirmed may be missing.
  uint64_t kept_copy() const { return kept_copy_; }
  // Whether the replayed data has ever belonged to this replication stream, from its base on.
  bool HasSeen(const std::string& stream_id) const { return streams_.contains(stream_id); }
  // The error for a start at which the snapshot is known to be newer than the log.
  absl::Status Outdated() const;
  // The paths of the base and the records.
  std::vector<std::string> Paths() const;
  // `copy` tells the present copy number. Nothing is written while it is null.
  void Start(std::function<uint64_t()> copy) { copy_ = std::move(copy); }

  // --- While the server runs ---
  // Call it before `appendonly` is switched on. FailedPrecondition: a log has that name already.
  absl::Status Claim();
  void Append(Args args);
  bool has_news() const { return record_.size() > kLogRecordHeadBytes; }
  // Writes what was appended, as durably as `appendfsync` says. Call it between commands, before
  // anything is acknowledged. False: the log lacks writes, and none may be acknowledged.
  bool Flush();
  // The data was replaced. The next Flush writes all of it, and blocks meanwhile.
  void Restart();
  // The same, but the data so far must not come back after a crash.
  void Discard();
  void OnConfigChanged();
  void Cron();
  // Makes everything durable. Nothing is written afterwards.
  void Close();

  // Not OK while the disk fails. Cron tries again, with a new base.
  const absl::Status& fault() const { return fault_; }
  bool rewriting() const { return writer_.in_progress(); }
  uint64_t rewrites() const { return rewrites_; }
  uint64_t base_size() const { return base_size_; }
  uint64_t size() const { return base_size_ + records_size_; }

 private:
  std::string Stem() const;
  std::string PathOf(uint64_t part, std::string_view kind) const;
  // By part. `kind` is "rdb" or "log".
  std::map<uint64_t, std::string> Files(std::string_view kind) const;
  absl::Status Lock();
  bool IsOfAnotherServer() const;
  absl::Status ReplayPart(const std::string& path, bool last, RdbHead& head, Progress progress);
  absl::Status OpenPart(uint64_t part);
  absl::Status WriteBase(const RdbHead& head);
  absl::Status WriteRecord(const RdbHead& head, bool closing);
  absl::Status AwaitSync();
  absl::Status Rewrite();
  void OnBaseWritten();
  void RemovePartsBefore(uint64_t part);
  void Fail(const absl::Status& status);

  Server& server_;
  SnapshotWriter writer_;
  std::function<uint64_t()> copy_;
  OpenFile lock_;
  OpenFile file_;  // Not open while the log does not lead to the present data.
  uint64_t inode_ = 0;
  uint64_t part_ = 0;
  std::string record_;                 // Room for a head, and the commands that were appended.
  std::vector<std::string> identity_;  // The last one in `file_`.
  uint64_t kept_copy_ = 0;
  std::set<std::string> streams_;
  bool unsynced_ = false;
  std::future<absl::Status> syncing_;  // Uses `file_`.
  int64_t synced_ms_ = 0;
  absl::Status fault_;
  int64_t retry_ms_ = 0;
  uint64_t base_size_ = 0, records_size_ = 0, rewrites_ = 0;
  uint64_t changes_at_rewrite_ = 0;  // Of the keyspace.
};

}  // namespace kv

#endif  // KVSERVER_SERVER_APPEND_LOG_H_
