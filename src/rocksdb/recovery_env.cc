#include "rocksdb/recovery_env.h"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "os/private_files.h"
#include "rocksdb/log_scan.h"
#include "rocksdb/synced_lengths.h"
#include "rocksdb/text_log.h"

namespace clusterkit::rocks {
namespace {

using ::rocksdb::IODebugContext;
using ::rocksdb::IOOptions;
using ::rocksdb::IOStatus;

std::string FileName(const std::string& path) { return std::filesystem::path(path).filename(); }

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
  Files(const ::rocksdb::Env& base, Logs logs, OnSpoilt on_spoilt)
      : FileSystemWrapper(base.GetFileSystem()),
        logs_(logs),
        on_spoilt_(std::move(on_spoilt)),
        synced_(*target(), *base.GetSystemClock()) {}

  const char* Name() const override { return "clusterkit"; }
  uint64_t dropped_bytes() const { return dropped_bytes_; }
  SyncedLengths& synced() { return synced_; }

  IOStatus NewWritableFile(const std::string& path, const ::rocksdb::FileOptions& options,
                           std::unique_ptr<::rocksdb::FSWritableFile>* file,
                           IODebugContext* debug) override {
    IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok()) os::Narrow(path);
    if (status.ok() && IsManifest(path)) *file = synced_.WatchManifest(std::move(*file), path);
    if (status.ok() && IsWriteAheadLog(path)) *file = synced_.WatchLog(std::move(*file), path);
    return status;
  }

  // A table may be outside of the database's folder.
  IOStatus NewRandomAccessFile(const std::string& path, const ::rocksdb::FileOptions& options,
                               std::unique_ptr<::rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* debug) override {
    os::Narrow(path);
    return target()->NewRandomAccessFile(path, options, file, debug);
  }

  IOStatus NewSequentialFile(const std::string& path, const ::rocksdb::FileOptions& options,
                             std::unique_ptr<::rocksdb::FSSequentialFile>* file,
                             IODebugContext* debug) override {
    const bool is_log = IsWriteAheadLog(path);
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
    if (const std::optional<uint64_t> synced = synced_.Of(path)) {
      if (scan.whole_bytes < *synced) return SyncedDamage(path, scan.whole_bytes);
      return JudgeLostLog(path);
    }
    if (!scan.zeroed || scan.record_follows) shown = scan.bytes;  // RocksDB judges it.
    return {};
  }

  // Only beside a MANIFEST of this store, because a repair by RocksDB's own tool leaves no log.
  IOStatus JudgeLostLog(const std::string& manifest) const {
    const std::optional<std::string> lost = synced_.LostLogBeside(manifest);
    if (lost && logs_ == Logs::kSynced) {
      return IOStatus::Corruption(
          absl::StrCat("the write-ahead log ", *lost, ", which SYNCED_LOG names, is missing"));
    }
    return lost && on_spoilt_ ? ::rocksdb::status_to_io_status(on_spoilt_()) : IOStatus();
  }

  // RocksDB reads the logs that it needs, from the oldest to the newest.
  IOStatus JudgeLog(const std::string& path, const LogScan& scan, uint64_t& shown) {
    if (scan.recycled) {
      shown = scan.bytes;  // RocksDB judges it.
      return {};
    }
    const bool gap = previous_ && scan.whole_bytes > 0 &&
                     (!scan.first_sequence || scan.first_sequence != previous_->scan.next_sequence);
    const bool cut_short = scan.whole_bytes < synced_.Of(path).value_or(0);
    if (logs_ == Logs::kSynced) {
      if (gap && previous_->scan.whole_bytes < previous_->scan.bytes)
        return SyncedDamage(previous_->path, previous_->scan.whole_bytes);
      if (cut_short || scan.record_follows || scan.bit_flipped)
        return SyncedDamage(path, scan.whole_bytes);
    } else {
      ended_ = ended_ || gap;
      if (ended_) shown = 0;
    }
    dropped_bytes_ += scan.bytes - shown;
    if (!previous_ || scan.bytes > 0) previous_ = {path, scan};
    if (!on_spoilt_ || !(cut_short || scan.spoilt || ended_)) return {};
    return ::rocksdb::status_to_io_status(on_spoilt_());
  }

  const Logs logs_;
  const OnSpoilt on_spoilt_;
  SyncedLengths synced_;
  std::optional<Log> previous_;
  bool ended_ = false;  // Records are missing, so the later logs do not count.
  uint64_t dropped_bytes_ = 0;
};

RecoveryEnv::RecoveryEnv(::rocksdb::Env* base, Logs logs, OnSpoilt on_spoilt) : EnvWrapper(base) {
  file_system_ = std::make_shared<Files>(*base, logs, std::move(on_spoilt));
  system_clock_ = base->GetSystemClock();
}

::rocksdb::Status RecoveryEnv::NewLogger(const std::string& path,
                                         std::shared_ptr<::rocksdb::Logger>* logger) {
  *logger = OpenTextLog(path);
  return {};
}

uint64_t RecoveryEnv::dropped_bytes() const {
  return static_cast<const Files&>(*file_system_).dropped_bytes();
}

void RecoveryEnv::NoteSyncedLog() { static_cast<Files&>(*file_system_).synced().NoteLog(); }

}  // namespace clusterkit::rocks
