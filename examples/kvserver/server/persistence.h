#ifndef KVSERVER_SERVER_PERSISTENCE_H_
#define KVSERVER_SERVER_PERSISTENCE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvserver/data/rdb_encoder.h"
#include "kvserver/server/append_log.h"
#include "kvserver/server/files_found.h"
#include "kvserver/server/private_files.h"
#include "kvserver/server/snapshot_writer.h"

namespace kv {

class Server;

// The data set on disk. Snapshots are saved on request and as `save` says. At the start the
// append-only log is loaded if there is one, and otherwise the snapshot. Data thread only.
class Persistence {
 public:
  explicit Persistence(Server& server);

  // Tells what the data are, for the head of the file; nothing if they are incomplete, and so not
  // worth a file. Without it: just data.
  using Source = std::function<std::optional<RdbHead>()>;
  void set_source(Source source) { source_ = std::move(source); }

  // For a snapshot that is taken now.
  absl::StatusOr<RdbHead> Head() const;

  // Before data are served. No file is no error; any other error leaves the data useless. Calls
  // `meanwhile` now and then if the file is large.
  absl::Status Load(absl::FunctionRef<void()> meanwhile);
  // The head of the file that was loaded.
  const std::optional<RdbHead>& loaded() const { return loaded_; }
  // The snapshot, or all files of the log.
  const std::vector<std::string>& loaded_paths() const { return loaded_paths_; }

  // The head of the snapshot, if the log was loaded in its place.
  const std::optional<RdbHead>& passed_over() const { return passed_over_; }

  // Call it before CONFIG SET makes `next` the configuration. An error says why it must not.
  absl::Status PrepareFor(const Config& next);

  AppendLog& log() { return log_; }
  const AppendLog& log() const { return log_; }

  // Errors are those that the commands answer. Save returns when the file is on disk.
  absl::Status Save();
  // Now, or as soon as possible: `*scheduled`.
  absl::Status StartInBackground(bool* scheduled);
  // What is being saved in the background is not to be saved.
  void StopBackground();
  // The node has left its shard: a later start must not take that shard's snapshot for a backup.
  void SetAside();
  // About ten times a second.
  void Cron();
  // Whether the configuration asks for a snapshot at the end of the process.
  bool wanted_at_exit() const;
  // Snapshots are wanted, and the last one failed.
  bool refuses_writes() const;

  // --- For INFO and LASTSAVE -----------------------------------------------------------------
  bool in_progress() const { return writer_.in_progress(); }
  bool busy() const { return in_progress() || scheduled_; }
  uint64_t changes_since_save() const;
  int64_t last_save_s() const { return last_save_s_; }  // unix time
  bool last_ok() const { return last_ok_; }
  int64_t last_took_s() const { return last_took_s_; }  // -1: none yet
  int64_t current_took_s() const;                       // -1: none
  uint64_t saves() const { return saves_; }
  uint64_t keys_loaded() const { return keys_loaded_; }

 private:
  std::string path() const;
  absl::Status Lock();
  absl::Status LockToSave();
  absl::Status ReplayLog(const std::string& base, RdbHead& head, AppendLog::Progress progress);
  void Begin(const RdbHead& head);
  void End(const absl::Status& status);
  void NoteSaved(uint64_t changes);
  void KeepFileOfOthers();
  bool Due() const;

  Server& server_;
  OpenFile lock_;
  Source source_;
  std::vector<std::string> loaded_paths_;
  std::optional<RdbHead> loaded_;
  std::optional<RdbHead> passed_over_;
  uint64_t keys_loaded_ = 0;
  std::optional<FileStamp> own_file_;  // as it was loaded, or last saved
  int files_kept_ = 0;

  SnapshotWriter writer_;
  bool scheduled_ = false;
  AppendLog log_;

  uint64_t changes_at_save_ = 0;
  uint64_t changes_at_begin_ = 0;
  int64_t last_save_s_ = 0;
  int64_t last_try_s_ = 0;
  int64_t last_took_s_ = -1;
  int64_t began_s_ = 0;
  uint64_t saves_ = 0;
  bool last_ok_ = true;
};

}  // namespace kv

#endif  // KVSERVER_SERVER_PERSISTENCE_H_
