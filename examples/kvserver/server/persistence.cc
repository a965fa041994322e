#include "kvserver/server/persistence.h"

#include <chrono>
#include <cstdio>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvserver/data/rdb_decoder.h"
#include "kvserver/data/text.h"
#include "kvserver/server/log.h"
#include "kvserver/server/rdb_file.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

constexpr int64_t kRetryAfterFailureS = 5;
constexpr int64_t kReportIntervalMs = 2000;
// Bytes. Clients wait the moment that such a file takes, instead of getting an error.
constexpr size_t kQuickToLoad = size_t{8} << 20;
// By one process: two servers that share a file by mistake must not fill the disk.
constexpr int kMostFilesKept = 3;

int64_t UnixSeconds() {
  return std::chrono::duration_cast<std::chrono::seconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

}  // namespace

Persistence::Persistence(Server& server)
    : server_(server),
      writer_(server.loop(), server.keyspace(), [this] { KeepFileOfOthers(); }),
      log_(server),
      last_save_s_(UnixSeconds()) {}

std::string Persistence::path() const { return server_.config().dbfilename; }

// Servers that write no snapshot may share its name, so a server takes it only when it needs it.
absl::Status Persistence::Lock() {
  if (lock_.is_open()) return absl::OkStatus();
  absl::StatusOr<OpenFile> lock = LockName(path(), "dbfilename");
  if (lock.ok()) lock_ = *std::move(lock);
  return lock.status();
}

absl::Status Persistence::LockToSave() {
  const absl::Status status = Lock();
  if (status.ok()) return status;
  Log(LogLevel::kWarning, absl::StrCat("Error saving the DB: ", status.message()));
  return absl::UnavailableError(absl::StrCat("ERR ", status.message()));
}

// --- Loading ---

absl::Status Persistence::Load(absl::FunctionRef<void()> meanwhile) {
  if (absl::Status status = wanted_at_exit() ? Lock() : absl::OkStatus(); !status.ok())
    return status;
  RemoveAbandonedRdbFiles(path());
  own_file_ = StampOfFile(path());
  const absl::StatusOr<std::string> base = log_.FindBase();
  if (!base.ok()) return base.status();
  const std::string file = base->empty() ? path() : *base;
  const int64_t began_ms = NowMs();
  int64_t told_ms = began_ms;
  const auto progress = [&](size_t read, size_t all) {
    if (all > kQuickToLoad) meanwhile();
    if (NowMs() - told_ms < kReportIntervalMs) return;
    told_ms = NowMs();
    Log(LogLevel::kNotice, absl::StrCat("Loading ", file, ": ", read / (all / 100 + 1), " %, ",
                                        server_.keyspace().size(), " keys"));
  };
  absl::StatusOr<RdbContents> contents = LoadRdbFile(file, server_.keyspace(), progress);
  if (base->empty() && absl::IsNotFound(contents.status())) {
    return CheckNoAppendOnlyFile(server_.config(), 0);
  }
  if (!contents.ok()) {
    return absl::Status(contents.status().code(),
                        absl::StrCat("Fatal error loading the DB, check server logs. Exiting: ",
                                     file, " ", contents.status().message()));
  }
  absl::Status current = base->empty()
                             ? CheckNoAppendOnlyFile(server_.config(), contents->head.created_s)
                             : ReplayLog(file, contents->head, progress);
  if (!current.ok()) return current;
  keys_loaded_ = server_.keyspace().size();
  loaded_ = std::move(contents->head);
  loaded_paths_ = base->empty() ? std::vector{file} : log_.Paths();
  changes_at_save_ = server_.keyspace().changes();
  Log(LogLevel::kNotice, absl::StrCat("DB loaded from disk: ", keys_loaded_, " keys in ",
                                      static_cast<double>(NowMs() - began_ms) / 1000, " seconds"));
  return absl::OkStatus();
}

// A primary begins a stream at each start. So a snapshot that is younger than the base, and of a
// stream that the log has not seen, comes from a process that ran without this log.
absl::Status Persistence::ReplayLog(const std::string& base, RdbHead& head,
                                    AppendLog::Progress progress) {
  const RdbHead first = head;
  if (absl::Status status = log_.Replay(head, progress); !status.ok()) return status;
  passed_over_ = HeadOfRdbFile(path());
  if (!passed_over_.has_value() || log_.HasSeen(passed_over_->stream_id)) return absl::OkStatus();
  // The times in the files are whole seconds, and those of the files change when they are copied.
  const bool younger = passed_over_->created_s != first.created_s
                           ? passed_over_->created_s > first.created_s
                           : passed_over_->offset > first.offset &&
                                 own_file_.value_or(FileStamp()).changed_ns >
                                     StampOfFile(base).value_or(FileStamp()).changed_ns;
  // If the name is locked, the snapshot is a neighbour's.
  return younger && !absl::IsFailedPrecondition(Lock()) ? log_.Outdated() : absl::OkStatus();
}

absl::Status Persistence::PrepareFor(const Config& next) {
  const Config& config = server_.config();
  if (next.appendonly != config.appendonly && server_.executor().loading()) {
    return absl::FailedPreconditionError(
        "appendonly can't change while the data is loading. Try again when it has loaded.");
  }
  if (next.appendonly && !config.appendonly) {
    if (absl::Status status = log_.Claim(); !status.ok()) return status;
  }
  return config.save.empty() && !next.save.empty() ? Lock() : absl::OkStatus();
}

// --- Saving ---

absl::StatusOr<RdbHead> Persistence::Head() const {
  RdbHead head;
  if (source_) {
    std::optional<RdbHead> known = source_();
    if (!known.has_value()) {
      return absl::FailedPreconditionError("LOADING Redis is loading the dataset in memory");
    }
    head = *std::move(known);
  }
  head.created_s = UnixSeconds();
  return head;
}

absl::Status Persistence::Save() {
  if (in_progress())
    return absl::FailedPreconditionError("ERR Background save already in progress");
  absl::StatusOr<RdbHead> head = Head();
  if (!head.ok()) return head.status();
  if (absl::Status status = LockToSave(); !status.ok()) return status;
  log_.Flush();  // The log must know the stream of each snapshot: see ReplayLog.
  const absl::Status status = writer_.Write(path(), *head);
  own_file_ = StampOfFile(path());
  last_ok_ = status.ok();
  if (!status.ok()) {
    Log(LogLevel::kWarning, absl::StrCat("Error saving the DB: ", status.message()));
    return absl::UnavailableError("ERR");
  }
  NoteSaved(server_.keyspace().changes());
  Log(LogLevel::kNotice, "DB saved on disk");
  return absl::OkStatus();
}

// Most likely a backup, which an operator has put in place before a restart.
void Persistence::KeepFileOfOthers() {
  const std::optional<FileStamp> found = StampOfFile(path());
  if (!found.has_value() || found == own_file_ || files_kept_ == kMostFilesKept) return;
  ++files_kept_;
  const absl::StatusOr<std::string> kept = KeepFile(path());
  Log(LogLevel::kWarning,
      absl::StrCat(path(), " was replaced while this server ran, and was not loaded. ",
                   kept.ok() ? "It is kept as " + *kept : std::string(kept.status().message()),
                   ". To restore a backup, stop the server first."));
}

void Persistence::SetAside() {
  log_.Discard();
  const bool disk_was_ok = last_ok_;
  StopBackground();
  last_ok_ = disk_was_ok;
  if (!own_file_.has_value() || StampOfFile(path()) != own_file_ || !Lock().ok()) return;
  const std::string former = path() + ".former";
  if (std::rename(path().c_str(), former.c_str()) != 0) return;
  own_file_.reset();
  Log(LogLevel::kNotice, absl::StrCat("The snapshot of the former shard is now ", former));
}

void Persistence::NoteSaved(uint64_t changes) {
  changes_at_save_ = changes;
  last_save_s_ = UnixSeconds();
  ++saves_;
}

absl::Status Persistence::StartInBackground(bool* scheduled) {
  if (in_progress())
    return absl::FailedPreconditionError("ERR Background save already in progress");
  absl::StatusOr<RdbHead> head = Head();
  if (!head.ok()) return head.status();
  if (absl::Status status = LockToSave(); !status.ok()) return status;
  // A replica's copy is being taken, or a transaction is in its middle.
  scheduled_ = server_.keyspace().snapshot_active() || server_.executor().in_transaction();
  *scheduled = scheduled_;
  if (!scheduled_) Begin(*head);
  return absl::OkStatus();
}

void Persistence::Begin(const RdbHead& head) {
  Log(LogLevel::kNotice, "Background saving started");
  began_s_ = last_try_s_ = UnixSeconds();
  log_.Flush();  // As in Save.
  changes_at_begin_ = server_.keyspace().changes();
  writer_.Begin(path(), head, [this](const absl::Status& status) { End(status); });
}

void Persistence::End(const absl::Status& status) {
  writer_.Cancel();
  last_ok_ = status.ok();
  last_took_s_ = UnixSeconds() - began_s_;
  if (status.ok()) {
    NoteSaved(changes_at_begin_);
    Log(LogLevel::kNotice, "Background saving terminated with success");
  } else {
    Log(LogLevel::kWarning, absl::StrCat("Background saving error: ", status.message()));
  }
  if (writer_.committed()) own_file_ = StampOfFile(path());
}

void Persistence::StopBackground() {
  scheduled_ = false;
  if (in_progress()) End(absl::CancelledError("it was stopped"));
}

// --- When to save ---

bool Persistence::wanted_at_exit() const { return !server_.config().save.empty(); }

bool Persistence::refuses_writes() const {
  const Config& config = server_.config();
  return !last_ok_ && config.stop_writes_on_bgsave_error && !config.save.empty();
}

uint64_t Persistence::changes_since_save() const {
  return server_.keyspace().changes() - changes_at_save_;
}

int64_t Persistence::current_took_s() const {
  return in_progress() ? UnixSeconds() - began_s_ : -1;
}

bool Persistence::Due() const {
  const int64_t now_s = UnixSeconds();
  if (!last_ok_ && now_s - last_try_s_ <= kRetryAfterFailureS) return false;
  const auto words = SplitWords(server_.config().save);
  for (size_t i = 0; words.has_value() && i + 1 < words->size(); i += 2) {
    int64_t seconds = 0;
    int64_t changes = 0;
    if (!ParseInt((*words)[i], &seconds) || !ParseInt((*words)[i + 1], &changes)) continue;
    if (changes_since_save() < static_cast<uint64_t>(changes)) continue;
    if (now_s - last_save_s_ <= seconds) continue;
    Log(LogLevel::kNotice, absl::StrCat(changes, " changes in ", seconds, " seconds. Saving..."));
    return true;
  }
  return false;
}

void Persistence::Cron() {
  log_.Cron();
  if (in_progress() || server_.keyspace().snapshot_active() || server_.executor().exclusive()) {
    return;
  }
  const absl::StatusOr<RdbHead> head = Head();
  if (head.ok() && (scheduled_ || Due())) {
    scheduled_ = false;
    Begin(*head);
  }
}

}  // namespace kv
