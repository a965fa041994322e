// Notes of how far a MANIFEST or a write-ahead log was synced. A file that is broken before that
// point is damaged, and not torn.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_SYNCED_LENGTHS_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_SYNCED_LENGTHS_H_

#include <rocksdb/file_system.h>
#include <rocksdb/system_clock.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace clusterkit::rocks {

inline constexpr char kLogNote[] = "SYNCED_LOG";

bool IsManifest(const std::string& path);
bool IsWriteAheadLog(const std::string& path);

// Each MANIFEST has a note of its own, SYNCED_MANIFEST.N, because the old one counts until CURRENT
// names the new one. The logs share SYNCED_LOG, which tells of a recent one.
//
// A note that lags or is missing claims nothing false, so errors in writing one are ignored.
// Thread-safe.
class SyncedLengths {
 public:
  using FilePtr = std::unique_ptr<::rocksdb::FSWritableFile>;

  // Both must outlive this.
  SyncedLengths(::rocksdb::FileSystem& files, ::rocksdb::SystemClock& clock)
      : files_(files), clock_(clock) {}

  // Empty: there is no note about this file, as after a release before 0.4.
  std::optional<uint64_t> Of(const std::string& path) const;
  // The name of a log beside this file that had synced records, if it is gone without a successor.
  std::optional<std::string> LostLogBeside(const std::string& path) const;

  // They wrap a file that was just created. The result must not outlive this.
  FilePtr WatchManifest(FilePtr file, const std::string& path);
  FilePtr WatchLog(FilePtr file, const std::string& path);

  // Notes durably all that is synced of the newest log.
  void NoteLog();

 private:
  struct Length {
    std::string path;
    uint64_t bytes = 0;
  };
  using MessagePtr = std::unique_ptr<::rocksdb::FSRandomRWFile>;

  void OnLogSynced(const std::string& path, uint64_t bytes);
  // Only the first write is synced. It opens `note`.
  void Write(const Length& length, MessagePtr& note) const;
  void DeleteOrphansBeside(const std::string& manifest) const;

  ::rocksdb::FileSystem& files_;
  ::rocksdb::SystemClock& clock_;
  std::mutex mutex_;  // Guards the rest.
  MessagePtr log_note_;
  Length newest_log_;
  Length next_;              // What the next renewal notes.
  uint64_t renewed_at_ = 0;  // In nanoseconds.
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_SYNCED_LENGTHS_H_
