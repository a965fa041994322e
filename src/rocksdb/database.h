// The RocksDB of a store: its layout, how it is opened and written, and what becomes of damage.

#ifndef CLUSTERKIT_SRC_ROCKSDB_DATABASE_H_
#define CLUSTERKIT_SRC_ROCKSDB_DATABASE_H_

#include <rocksdb/db.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/slot.h"
#include "rocksdb/changes.h"

namespace clusterkit::rocks {

// DB::Open, which differs between the versions of RocksDB.
::rocksdb::Status OpenDb(const ::rocksdb::Options& options, const std::string& path,
                         std::unique_ptr<::rocksdb::DB>& db);

// The keys of the database:
//
//   slot (two bytes, the high one first), key    the data
//   ff fd                                        the version of this layout; absent in release 0.1
//   ff fe, number (eight bytes, high first)      log entries
//   ff ff                                        the bookmark
//
// Thread-safe, but for one Write() at a time.
class Database {
 public:
  // The keys from `first` up to `end`, as they were when the range was made.
  struct Range {
    std::string end;
    ::rocksdb::Slice bound;  // Without it a seek would walk over the tombstones of later slots.
    std::unique_ptr<::rocksdb::Iterator> at;
  };

  // See RocksStore::Open.
  static absl::StatusOr<std::shared_ptr<Database>> Open(const RocksOptions& options);
  static std::string Key(uint32_t slot, std::string_view key = "");

  // As they were found at the start. The logs by their numbers.
  const std::string& bookmark() const { return bookmark_; }
  std::map<uint64_t, std::string> TakeLogs() { return std::move(logs_); }

  absl::StatusOr<std::optional<std::string>> Get(const std::string& key) const;
  std::unique_ptr<Range> Seek(const std::string& first, std::string end) const;
  // Waits for the disk, and for a stall to end.
  absl::Status Write(const Changes& changes);
  // RocksDB holds writes back, and its flushes or compactions make progress.
  bool Throttled() const;
  // Of the tables, and of what waits in memory to become one.
  uint64_t Bytes() const;
  // Damage is also noted in the folder, so that the next start sets the database aside.
  absl::Status Judge(const ::rocksdb::Status& status) const;

 private:
  class StallWatch;

  Database(const RocksOptions& options, std::shared_ptr<StallWatch> stalls,
           std::unique_ptr<::rocksdb::DB> db);
  static absl::StatusOr<std::shared_ptr<Database>> OpenOnce(const RocksOptions& options);
  absl::Status Load();
  absl::Status DeleteSlots(uint32_t first, uint32_t end, ::rocksdb::WriteBatch& batch) const;

  const std::string path_;
  const bool sync_;
  const std::shared_ptr<StallWatch> stalls_;
  const std::unique_ptr<::rocksdb::DB> db_;
  std::string bookmark_;
  std::map<uint64_t, std::string> logs_;
  bool has_version_ = false;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_DATABASE_H_
