#include "rocksdb/recovery_env.h"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "rocksdb/log_scan.h"

namespace clusterkit::rocks {
namespace {

using ::rocksdb::IODebugContext;
using ::rocksdb::IOOptions;
using ::rocksdb::IOStatus;

std::string FileName(const std::string& path) { return std::filesystem::path(path).filename(); }
bool IsManifest(const std::string& path) { return absl::StartsWith(FileName(path), "MANIFEST-"); }

std::string SyncedNotePath(const std::string& manifest) {
  return std::filesystem::path(manifest).replace_filename("SYNCED_MANIFEST");
}

// The length comes twice, so that damage to the note makes it void.
std::string SyncedNote(const std::string& manifest, uint64_t bytes) {
  return absl::StrCat(FileName(manifest), " ", bytes, " ", bytes, "\n");
}

// Empty: there is no note about this MANIFEST, as after a release before 0.4.
std::optional<uint64_t> SyncedBytesOf(::rocksdb::FileSystem& files, const std::string& manifest) {
  std::string note;
  if (!::rocksdb::ReadFileToString(&files, SyncedNotePath(manifest), &note).ok())
    return std::nullopt;
  const std::vector<std::string> words = absl::StrSplit(note, ' ');
  uint64_t bytes = 0;
  if (words.size() < 2 || !absl::SimpleAtoi(words[1], &bytes)) return std::nullopt;
  return note == SyncedNote(manifest, bytes) ? std::optional(bytes) : std::nullopt;
}

class NotedManifest final : public ::rocksdb::FSWritableFileOwnerWrapper {
 public:
  NotedManifest(std::unique_ptr<::rocksdb::FSWritableFile> file, ::rocksdb::FileSystem& files,
                std::string path)
      : FSWritableFileOwnerWrapper(std::move(file)), files_(files), path_(std::move(path)) {}

  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return Note(FSWritableFileOwnerWrapper::Sync(options, debug));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return Note(FSWritableFileOwnerWrapper::Fsync(options, debug));
  }

 private:
  // A note that lags is still true. So only the first one is synced, and errors are ignored.
  IOStatus Note(IOStatus synced) {
    uint64_t bytes = 0;
    if (!synced.ok() || !files_.GetFileSize(path_, {}, &bytes, nullptr).ok()) return synced;
    const std::string path = SyncedNotePath(path_), note = SyncedNote(path_, bytes);
    if (note_ != nullptr) {
      note_->Write(0, note, {}, nullptr).PermitUncheckedError();
    } else if (::rocksdb::WriteStringToFile(&files_, note, path, /*should_sync=*/true).ok()) {
      files_.NewRandomRWFile(path, {}, &note_, nullptr).PermitUncheckedError();
    }
    return synced;
  }

  ::rocksdb::FileSystem& files_;
  const std::string path_;
  std::unique_ptr<::rocksdb::FSRandomRWFile> note_;
};

class FilePrefix final : public ::rocksdb::FSSequentialFileOwnerWrapper {
 public:
  FilePrefix(std::unique_ptr<::rocksdb::FSSequentialFile> file, uint64_t bytes)
      : FSSequentialFileOwnerWrapper(std::move(file)), left_(bytes) {}

  IOStatus Read(size_t bytes, const IOOptions& options, ::rocksdb::Slice* result, char* scratch,
                IODebugContext* debug) override {
    IOStatus status = FSSequentialFileOwnerWrapper::Read(std::min<uint64_t>(bytes, left_), options,
                                                         result, scratch, debug);
    if (status.ok()) left_ -= result->size();
    return status;
  }

 private:
  uint64_t left_;
};

IOStatus SyncedDamage(const std::string& path, uint64_t at) {
  return IOStatus::Corruption(
      absl::StrCat(FileName(path), " is broken at byte ", at, ", which had been synced"));
}

}  // namespace

class RecoveryEnv::Files final : public ::rocksdb::FileSystemWrapper {
 public:
  Files(const std::shared_ptr<::rocksdb::FileSystem>& base, Logs logs)
      : FileSystemWrapper(base), logs_(logs) {}

  const char* Name() const override { return "clusterkit"; }
  const Dropped& dropped() const { return dropped_; }

  IOStatus NewWritableFile(const std::string& path, const ::rocksdb::FileOptions& options,
                           std::unique_ptr<::rocksdb::FSWritableFile>* file,
                           IODebugContext* debug) override {
    IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok() && IsManifest(path))
      *file = std::make_unique<NotedManifest>(std::move(*file), *target(), path);
    return status;
  }

  IOStatus NewSequentialFile(const std::string& path, const ::rocksdb::FileOptions& options,
                             std::unique_ptr<::rocksdb::FSSequentialFile>* file,
                             IODebugContext* debug) override {
    const bool is_log = logs_ != Logs::kUntouched && absl::EndsWith(path, ".log");
    IOStatus status = target()->NewSequentialFile(path, options, file, debug);
    if (!is_log && !IsManifest(path)) return status;
    LogScan scan;
    if (status.ok()) status = ScanLog(**file, is_log, scan);
    uint64_t shown = scan.whole_bytes;
    if (status.ok()) {
      status = is_log ? JudgeLog(path, scan, shown) : JudgeManifest(path, scan, shown);
    } else if (is_log) {
      ended_ = true;
    }
    if (status.ok()) status = target()->NewSequentialFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<FilePrefix>(std::move(*file), shown);
    return status;
  }

 private:
  struct Log {
    std::string path;
    LogScan scan;
  };

  IOStatus JudgeManifest(const std::string& path, const LogScan& scan, uint64_t& shown) const {
    if (const std::optional<uint64_t> synced = SyncedBytesOf(*target(), path))
      return scan.whole_bytes < *synced ? SyncedDamage(path, scan.whole_bytes) : IOStatus();
    if (!scan.zeroed || scan.record_follows) shown = scan.bytes;  // RocksDB judges it.
    return {};
  }

  // RocksDB reads the logs that it needs, from the oldest to the newest.
  IOStatus JudgeLog(const std::string& path, const LogScan& scan, uint64_t& shown) {
    const bool gap = previous_ && scan.whole_bytes > 0 &&
                     (!scan.first_sequence || scan.first_sequence != previous_->scan.next_sequence);
    if (logs_ == Logs::kSynced) {
      if (gap && previous_->scan.whole_bytes < previous_->scan.bytes)
        return SyncedDamage(previous_->path, previous_->scan.whole_bytes);
      if (scan.record_follows || scan.bit_flipped) return SyncedDamage(path, scan.whole_bytes);
    } else {
      ended_ = ended_ || gap;
      if (ended_) shown = 0;
    }
    dropped_.bytes += scan.bytes - shown;
    dropped_.spoilt = dropped_.spoilt || scan.spoilt || ended_;
    if (!previous_ || scan.bytes > 0) previous_ = {path, scan};
    return {};
  }

  const Logs logs_;
  std::optional<Log> previous_;
  bool ended_ = false;  // Records are missing, so the later logs do not count.
  Dropped dropped_;
};

RecoveryEnv::RecoveryEnv(::rocksdb::Env* base, Logs logs) : EnvWrapper(base) {
  file_system_ = std::make_shared<Files>(base->GetFileSystem(), logs);
  system_clock_ = base->GetSystemClock();
}

RecoveryEnv::Dropped RecoveryEnv::dropped() const {
  return static_cast<const Files&>(*file_system_).dropped();
}

}  // namespace clusterkit::rocks
