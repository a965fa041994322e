// The column family of a store: its layout, and how it is read and written.

#ifndef CLUSTERKIT_SRC_ROCKSDB_DATABASE_H_
#define CLUSTERKIT_SRC_ROCKSDB_DATABASE_H_

#include <rocksdb/db.h>

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/slot.h"
#include "rocksdb/changes.h"
#include "rocksdb/folder.h"

namespace clusterkit::rocks {

// Thread-safe, but for one Write() at a time.
class Database : public std::enable_shared_from_this<Database> {
 public:
  static constexpr char kBookmarkKey[] = "\xff\xff";  // The greatest key.

  // The keys from `first` up to `end`, as they were when the range was made.
  struct Range {
    std::string end;
    ::rocksdb::Slice bound;  // Without it a seek would walk over the tombstones of later slots.
    std::unique_ptr<::rocksdb::Iterator> at;
  };

  // In the column family `name`, which is created if need be.
  static absl::StatusOr<std::shared_ptr<Database>> Open(std::shared_ptr<Folder> folder,
                                                        const std::string& name);
  static std::string Key(uint32_t slot, std::string_view key = "");

  const std::string& path() const { return folder_->path(); }
  // As they were found at the start. The logs by their numbers.
  const std::string& bookmark() const { return bookmark_; }
  std::map<uint64_t, std::string> TakeLogs(LogKind kind);

  absl::StatusOr<std::optional<std::string>> Get(const std::string& key) const;
  std::unique_ptr<Range> Seek(const std::string& first, std::string end) const;
  // See Folder::Queue.
  StateMachine::Wait Write(std::shared_ptr<const Changes> changes);
  bool Throttled() const { return folder_->Throttled(); }
  // Of the files, and of what waits in memory to become one.
  uint64_t Bytes() const;
  absl::Status Judge(const ::rocksdb::Status& status) const { return folder_->Judge(status); }

 private:
  Database(std::shared_ptr<Folder> folder, Folder::FamilyPtr family);
  absl::Status Load();
  absl::Status LoadLogs(LogKind kind);
  absl::Status Fill(const Changes& changes, ::rocksdb::WriteBatch& batch);
  absl::Status FillLog(LogKind kind, const LogChanges& log, ::rocksdb::WriteBatch& batch);
  absl::Status NoteDeleted(const std::vector<std::string>& keys) const;
  absl::Status DeleteSlots(uint32_t first, uint32_t end, ::rocksdb::WriteBatch& batch) const;

  const std::shared_ptr<Folder> folder_;
  const Folder::FamilyPtr family_;
  std::string bookmark_;
  std::array<std::map<uint64_t, std::string>, kLogKinds> logs_;
  uint64_t records_end_ = 0;  // The batches of log entries that were found as keys lie below.
  bool has_version_ = false;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_DATABASE_H_
