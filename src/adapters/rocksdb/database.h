// The column family of a store: its layout, and how it is read and written.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_DATABASE_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_DATABASE_H_

#include <rocksdb/db.h>

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "adapters/rocksdb/batched_log.h"
#include "adapters/rocksdb/changes.h"
#include "adapters/rocksdb/folder.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/slot.h"

namespace clusterkit::rocks {

// Thread-safe, but for one BeginChanges() at a time.
class Database {
 public:
  static constexpr char kBookmarkKey[] = "\xff\xff";  // The greatest key.
  static constexpr char kVersionKey[] = "\xff\xfd";

  // The keys from `first` up to `end`, as they were when the range was made.
  struct Range {
    Range(::rocksdb::DB& db, ::rocksdb::ColumnFamilyHandle* family, std::string_view first,
          std::string limit);
    Range(const Range&) = delete;
    Range& operator=(const Range&) = delete;

    std::string end;
    ::rocksdb::Slice bound;  // Without it a seek would walk over the tombstones of later slots.
    std::unique_ptr<::rocksdb::Iterator> at;
  };

  // In the column family `name`, which is created if need be.
  static absl::StatusOr<std::shared_ptr<Database>> Open(std::shared_ptr<Folder> folder,
                                                        const std::string& name);
  static std::string Key(uint32_t slot, std::string_view key = "");

  const std::string& path() const { return folder_->path(); }
  // As they were found at the start.
  const std::string& bookmark() const { return bookmark_; }
  BatchedLog::Found TakeLogs(LogKind kind);

  absl::StatusOr<std::optional<std::string>> Get(const std::string& key) const;
  std::unique_ptr<Range> Seek(const std::string& first, std::string end) const;
  // Adds what the changes of each sync begin with.
  void BeginChanges(std::string_view bookmark, std::string& out);
  // See Writer for these two.
  Writer::Queued Write(std::string changes) {
    return Writer::Queue({folder_, &folder_->writer()}, std::move(changes));
  }
  bool HasInserted(uint64_t write) const { return folder_->writer().HasInserted(write); }
  bool Throttled() const { return folder_->Throttled(); }
  // Of the files, and of what waits in memory to become one.
  uint64_t Bytes() const;
  absl::Status Judge(const ::rocksdb::Status& status) const { return folder_->Judge(status); }

 private:
  Database(std::shared_ptr<Folder> folder, Folder::FamilyPtr family);
  absl::Status Load();
  absl::Status LoadLogs(LogKind kind);

  const std::shared_ptr<Folder> folder_;
  const Folder::FamilyPtr family_;
  const uint32_t family_id_ = family_->GetID();
  uint64_t bookmark_sum_ = 0;  // Of the last sync.
  std::string bookmark_;
  std::array<std::map<uint64_t, std::string>, kLogKinds> logs_;
  bool has_version_ = false;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_DATABASE_H_
