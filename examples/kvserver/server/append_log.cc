#include "kvserver/server/append_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <limits>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kvserver/data/rdb_decoder.h"
#include "kvserver/replication/state.h"
#include "kvserver/server/files_found.h"
#include "kvserver/server/log.h"
#include "kvserver/server/log_records.h"
#include "kvserver/server/persistence.h"
#include "kvserver/server/rdb_file.h"
#include "kvserver/server/resp_parser.h"
#include "kvserver/server/server.h"

namespace kv {
namespace {

constexpr int64_t kLogRetryMs = 5000;
// A little less than the second that may lie between two calls of Cron.
constexpr int64_t kLogSyncMs = 900;
constexpr size_t kKeptRecordBytes = size_t{1} << 20U;

// This command says which data the records make from here on. Its arguments are the stream, the
// history, the shard, the copy number, the file's inode, and how long confirmed writes last: for
// good, or while the machine runs that has this boot id. The inode exposes a restored backup.
constexpr std::string_view kIdentity = "#identity";
constexpr size_t kIdentityWords = 7;
constexpr std::string_view kForGood = "synced";

// Empty if the system has none.
const std::string& BootId() {
  static const std::string& id = *[] {
    auto* word = new std::string;
    std::ifstream("/proc/sys/kernel/random/boot_id") >> *word;
    return word;
  }();
  return id;
}

FileStamp StampOrNone(const std::string& path) { return StampOfFile(path).value_or(FileStamp()); }

// Returns the copy number, if it still holds.
uint64_t TakeIdentity(Args words, uint64_t inode, RdbHead& head) {
  head.stream_id = words[1];
  head.shard_id = words[3];
  uint64_t copy = 0;
  const bool whole = absl::SimpleAtoi(std::string(words[2]), &head.history) &&
                     absl::SimpleAtoi(std::string(words[4]), &copy) &&
                     words[5] == absl::StrCat(inode) &&
                     (words[6] == kForGood || (words[6] == BootId() && !BootId().empty()));
  return whole ? copy : 0;
}

absl::Status ForEachLoggedCommand(std::string_view commands, absl::FunctionRef<bool(Args)> apply) {
  RequestParser parser;
  RequestParser::Limits limits;
  limits.max_args = std::numeric_limits<int32_t>::max();
  limits.max_bulk_bytes = std::numeric_limits<int64_t>::max();
  for (; !commands.empty(); commands.remove_prefix(parser.consumed())) {
    if (parser.Next(commands, limits) != RequestParser::Result::kRequest || parser.args().empty())
      return absl::DataLossError("has a malformed command");
    if (!apply(parser.args())) {
      return absl::DataLossError(
          absl::StrCat("has a command that fails: ", std::string(parser.args()[0].substr(0, 64))));
    }
  }
  return absl::OkStatus();
}

}  // namespace

AppendLog::AppendLog(Server& server)
    : server_(server),
      writer_(server.loop(), server.keyspace()),
      record_(kLogRecordHeadBytes, '\0') {}

// --- Files ---

// Redis's files, which may be in the same directory, begin with `appendfilename`.
std::string AppendLog::Stem() const {
  const Config& config = server_.config();
  return absl::StrCat("./", config.appenddirname, "/kvserver-", config.appendfilename);
}

std::string AppendLog::PathOf(uint64_t part, std::string_view kind) const {
  return absl::StrCat(Stem(), ".", part, ".", std::string(kind));
}

std::map<uint64_t, std::string> AppendLog::Files(std::string_view kind) const {
  std::map<uint64_t, std::string> files;
  std::error_code error;
  std::filesystem::directory_iterator entry(std::filesystem::path(Stem()).parent_path(), error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    const std::string dotted = entry->path().stem().extension();
    uint64_t part = 0;
    if (!dotted.empty() && absl::SimpleAtoi(dotted.substr(1), &part) &&
        entry->path() == PathOf(part, kind)) {
      files[part] = entry->path();
    }
  }
  return files;
}

std::vector<std::string> AppendLog::Paths() const {
  std::vector<std::string> paths;
  for (const std::string_view kind : {"rdb", "log"}) {
    for (const auto& [part, path] : Files(kind)) paths.push_back(path);
  }
  return paths;
}

absl::Status AppendLog::Lock() {
  if (lock_.is_open()) return absl::OkStatus();
  const std::string directory = std::filesystem::path(Stem()).parent_path();
  if (mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST)
    return absl::ErrnoToStatus(errno, "can't create " + directory);
  // A log that cannot be listed must not pass for none.
  if (access(directory.c_str(), R_OK | W_OK | X_OK) != 0)
    return absl::ErrnoToStatus(errno, "can't use " + directory);
  absl::StatusOr<OpenFile> lock = LockName(Stem(), "appendfilename");
  if (!lock.ok()) return lock.status();
  lock_ = *std::move(lock);
  // A full disk must not stop the start. A log without a name may be anybody's.
  WriteDurably(Stem() + ".lock", server_.config().dbfilename).IgnoreError();
  return SyncDirectoryOf(directory);
}

// The lock file holds the `dbfilename` of the log's last writer, which tells it while it is down.
bool AppendLog::IsOfAnotherServer() const {
  std::string writer;
  std::getline(std::ifstream(Stem() + ".lock"), writer, '\0');
  return (!writer.empty() && writer != server_.config().dbfilename) ||
         absl::IsFailedPrecondition(LockName(Stem(), "appendfilename").status());
}

absl::Status AppendLog::Claim() {
  if (Paths().empty()) return Lock();
  return absl::FailedPreconditionError(
      absl::StrCat("The log ", Stem(),
                   ".* is not this server's, and would be overwritten. Give each server its own "
                   "dir or appendfilename, or move those files away if no server uses them."));
}

absl::Status AppendLog::OpenPart(uint64_t part) {
  const std::string path = PathOf(part, "log");
  absl::StatusOr<OpenFile> file = OpenFile::Create(path, O_APPEND);
  if (!file.ok()) return file.status();
  file_ = *std::move(file);
  part_ = part;
  identity_.clear();
  const FileStamp stamp = StampOrNone(path);
  inode_ = stamp.inode;
  absl::Status status = stamp.size == 0 ? file_.Write(kLogFirstLine) : absl::OkStatus();
  status.Update(file_.Sync());
  status.Update(SyncDirectoryOf(path));
  return status;
}

// The earliest base goes first, so a crash meanwhile brings no older data to light.
void AppendLog::RemovePartsBefore(uint64_t part) {
  for (const std::string_view kind : {"rdb", "log"}) {
    for (const auto& [number, path] : Files(kind)) {
      if (number < part) unlink(path.c_str());
    }
    SyncDirectoryOf(Stem()).IgnoreError();
  }
}

// --- At the start ---

absl::StatusOr<std::string> AppendLog::FindBase() {
  const bool wanted = server_.config().appendonly;
  if (absl::Status status = wanted ? Lock() : absl::OkStatus(); !status.ok()) return status;
  const std::map<uint64_t, std::string> bases = Files("rdb");
  if (bases.empty() && wanted && !Files("log").empty()) {
    return absl::DataLossError(absl::StrCat("The append-only log ", Stem(),
                                            ".* lacks its .rdb file. Restore that file, or move "
                                            "the others away to do without their data."));
  }
  if (bases.empty()) return std::string();
  if (!wanted && IsOfAnotherServer()) {
    Log(LogLevel::kNotice,
        absl::StrCat("The log ", Stem(), ".* is another server's, and is not loaded."));
    return std::string();
  }
  if (!wanted) {
    return absl::FailedPreconditionError(
        absl::StrCat("appendonly is no, but the log ", Stem(),
                     ".* may have writes that the snapshot lacks. Start with appendonly yes, and "
                     "run SAVE and CONFIG SET appendonly no; or move those files away. If they are "
                     "another server's, give this one its own dir or dbfilename instead."));
  }
  part_ = bases.rbegin()->first;
  base_size_ = static_cast<uint64_t>(StampOrNone(bases.rbegin()->second).size);
  return bases.rbegin()->second;
}

absl::Status AppendLog::Replay(RdbHead& head, Progress progress) {
  RemovePartsBefore(part_);
  streams_ = {head.stream_id};
  const std::map<uint64_t, std::string> parts = Files("log");
  const uint64_t last = parts.empty() ? part_ : parts.rbegin()->first;
  for (uint64_t part = part_; part <= last && !parts.empty(); ++part) {
    const std::string path = PathOf(part, "log");
    const absl::Status status = ReplayPart(path, part == last, head, progress);
    if (status.ok()) continue;
    return {status.code(), absl::StrCat("The append-only log ", path, " ", status.message(), ".")};
  }
  server_.stats() = Stats();
  for (uint64_t part = part_; part <= last + 1; ++part)
    RemoveAbandonedRdbFiles(PathOf(part, "rdb"));
  return OpenPart(last);
}

absl::Status AppendLog::ReplayPart(const std::string& path, bool last, RdbHead& head,
                                   Progress progress) {
  Client source(server_.NewClientId());
  source.kind = ClientKind::kPrimary;
  const uint64_t inode = StampOrNone(path).inode;
  const auto apply = [&](Args args) {
    if (args[0] != kIdentity) return server_.executor().ApplyFromPrimary(source, args);
    if (args.size() == kIdentityWords) kept_copy_ = TakeIdentity(args, inode, head);
    streams_.insert(head.stream_id);
    return args.size() == kIdentityWords;
  };
  return WithMappedFile(path, [&](std::string_view bytes) {
    size_t told = 0;
    const absl::StatusOr<size_t> sound = ReadLogRecords(bytes, [&](const LogRecord& record) {
      if (record.end - told > kKeptRecordBytes) progress(told = record.end, bytes.size());
      head.offset = record.offset;
      return ForEachLoggedCommand(record.commands, apply);
    });
    if (!sound.ok()) return sound.status();
    records_size_ += *sound;
    if (*sound == bytes.size()) return absl::OkStatus();
    if (!last) return absl::DataLossError("is cut short, although a later part exists");
    Log(LogLevel::kWarning, absl::StrCat("The last write to ", path, " was interrupted. Its ",
                                         bytes.size() - *sound, " bytes are cut off."));
    if (truncate(path.c_str(), static_cast<off_t>(*sound)) == 0) return absl::OkStatus();
    return absl::ErrnoToStatus(errno, "can't be truncated");
  });
}

absl::Status AppendLog::Outdated() const {
  const std::string& snapshot = server_.config().dbfilename;
  return absl::FailedPreconditionError(
      absl::StrCat(snapshot, " is newer than the append-only log ", Stem(),
                   ".*, and may have writes that the log lacks. Move the log's files away to start "
                   "from the snapshot, or move ",
                   snapshot, " away to start from the log."));
}

// --- Writing ---

void AppendLog::Append(Args args) {
  if (file_.is_open()) AppendRequest(record_, args);
}

bool AppendLog::Flush() {
  if (!server_.config().appendonly || !copy_) return true;
  if (!file_.is_open() && !fault_.ok()) return false;
  const absl::StatusOr<RdbHead> head = server_.persistence().Head();
  if (!head.ok()) return true;  // A node without data has nothing to acknowledge.
  // A base must not have half of a transaction, whose changes come at its end.
  if (!file_.is_open() && server_.executor().in_transaction()) return true;
  absl::Status status = file_.is_open() ? absl::OkStatus() : WriteBase(*head);
  if (status.ok()) status = WriteRecord(*head, /*closing=*/false);
  if (!status.ok()) Fail(status);
  return status.ok();
}

absl::Status AppendLog::WriteRecord(const RdbHead& head, bool closing) {
  const bool always = closing || server_.config().appendfsync == AppendFsync::kAlways;
  std::vector<std::string> identity = {std::string(kIdentity),
                                       head.stream_id,
                                       absl::StrCat(head.history),
                                       head.shard_id,
                                       absl::StrCat(copy_()),
                                       absl::StrCat(inode_),
                                       always ? std::string(kForGood) : BootId()};
  const bool renamed = identity != identity_;
  if (renamed)
    AppendRequest(record_, std::vector<std::string_view>(identity.begin(), identity.end()));
  if (record_.size() == kLogRecordHeadBytes && !closing) return absl::OkStatus();
  // The word that all is synced must not reach the disk before the earlier records.
  absl::Status status = renamed && always ? AwaitSync() : absl::OkStatus();
  if (!status.ok()) return status;
  identity_ = std::move(identity);
  SealLogRecord(record_, head.offset);
  status = file_.Write(record_);
  unsynced_ = true;
  records_size_ += record_.size();
  record_.resize(kLogRecordHeadBytes);
  if (record_.capacity() > kKeptRecordBytes) record_.shrink_to_fit();
  return status.ok() && (always || renamed) ? AwaitSync() : status;
}

absl::Status AppendLog::AwaitSync() {
  absl::Status status = syncing_.valid() ? syncing_.get() : absl::OkStatus();
  if (std::exchange(unsynced_, false)) status.Update(file_.Sync());
  return status;
}

// The new part has no records until its base is there, so a crash leaves the earlier data whole.
absl::Status AppendLog::WriteBase(const RdbHead& head) {
  if (absl::Status status = Lock(); !status.ok()) return status;
  for (const std::string_view kind : {"rdb", "log"}) {
    for (const auto& [part, path] : Files(kind)) part_ = std::max(part_, part);
  }
  absl::Status status = writer_.Write(PathOf(part_ + 1, "rdb"), head);
  if (status.ok()) status = OpenPart(part_ + 1);
  if (status.ok()) OnBaseWritten();
  return status;
}

void AppendLog::OnBaseWritten() {
  RemovePartsBefore(part_);
  base_size_ = static_cast<uint64_t>(StampOrNone(PathOf(part_, "rdb")).size);
  records_size_ = static_cast<uint64_t>(StampOrNone(PathOf(part_, "log")).size);
  ++rewrites_;
}

absl::Status AppendLog::Rewrite() {
  const absl::StatusOr<RdbHead> head = server_.persistence().Head();
  if (!head.ok()) return absl::OkStatus();
  absl::Status status = AwaitSync();
  if (status.ok()) status = OpenPart(part_ + 1);
  if (status.ok()) status = WriteRecord(*head, /*closing=*/false);
  if (!status.ok()) return status;
  writer_.Begin(PathOf(part_, "rdb"), *head, [this](const absl::Status& written) {
    if (written.ok()) return OnBaseWritten();
    retry_ms_ = NowMs() + (12 * kLogRetryMs);  // Each attempt leaves a part.
    Log(LogLevel::kWarning, absl::StrCat("Can't rewrite the append-only log: ", written.message()));
  });
  return status;
}

void AppendLog::Restart() {
  writer_.Cancel();
  AwaitSync().IgnoreError();
  file_ = OpenFile();
  record_.resize(kLogRecordHeadBytes);
}

// A file whose write or sync has failed may have a hole, so nothing is added to it.
void AppendLog::Fail(const absl::Status& status) {
  Restart();
  fault_ = status;
  retry_ms_ = NowMs() + kLogRetryMs;
  Log(LogLevel::kWarning,
      absl::StrCat("The append-only log fails, so no write is acknowledged: ", status.message()));
}

void AppendLog::Discard() {
  Restart();
  if (!lock_.is_open()) return;
  // Records without a base would pass for damage, so they go first, and the latest of them first.
  const std::map<uint64_t, std::string> parts = Files("log");
  for (auto part = parts.rbegin(); part != parts.rend(); ++part) unlink(part->second.c_str());
  RemovePartsBefore(std::numeric_limits<uint64_t>::max());
  base_size_ = records_size_ = 0;
}

void AppendLog::OnConfigChanged() {
  if (server_.config().appendonly) return;
  Discard();
  fault_ = absl::OkStatus();
  lock_ = OpenFile();
}

void AppendLog::Cron() {
  const Config& config = server_.config();
  const int64_t now_ms = NowMs();
  if (now_ms >= retry_ms_) fault_ = absl::OkStatus();
  if (!Flush() || !file_.is_open()) return;
  if (syncing_.valid()) {
    if (syncing_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
    if (const absl::Status status = syncing_.get(); !status.ok()) return Fail(status);
  }
  const auto growth = static_cast<uint64_t>(config.auto_aof_rewrite_percentage);
  const bool large = growth > 0 && std::cmp_greater(size(), config.auto_aof_rewrite_min_size) &&
                     records_size_ * 100 / growth >= base_size_;
  if (large && now_ms >= retry_ms_ && !rewriting() && !server_.keyspace().snapshot_active() &&
      !server_.executor().in_transaction() && server_.keyspace().changes() != changes_at_rewrite_) {
    changes_at_rewrite_ = server_.keyspace().changes();
    if (const absl::Status status = Rewrite(); !status.ok()) Fail(status);
  } else if (unsynced_ && config.appendfsync != AppendFsync::kNo &&
             now_ms - synced_ms_ >= kLogSyncMs) {
    unsynced_ = false;
    synced_ms_ = now_ms;
    syncing_ = std::async(std::launch::async, [this] { return file_.Sync(); });
  }
}

void AppendLog::Close() {
  if (copy_ && Flush() && file_.is_open()) {
    const absl::StatusOr<RdbHead> head = server_.persistence().Head();
    const absl::Status status = head.ok() ? WriteRecord(*head, /*closing=*/true) : absl::OkStatus();
    if (!status.ok()) Fail(status);
  }
  Restart();
  copy_ = nullptr;
}

}  // namespace kv
