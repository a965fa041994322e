// The file that makes the changes of a sync durable before RocksDB has them.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_INTENT_LOG_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_INTENT_LOG_H_

#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace clusterkit::rocks {

// The file is a ring that is overwritten in place. So a sync changes no metadata of the file
// system, and costs half as much as one of a file that grows. Each sync writes one frame of whole
// blocks, and never touches a block that is still needed. A position counts the blocks of all laps.
//
// Thread-compatible.
class IntentLog {
 public:
  static constexpr char kName[] = "/INTENT_LOG";
  static constexpr uint64_t kBlockBytes = 4096, kBlocks = 2048;

  // How far RocksDB has the log's changes. The mark is written in one batch with those changes, to
  // the default column family. It comes with layout version 2, which older releases refuse.
  struct Mark {
    uint64_t id = 0;  // Each process draws one, so the frames of earlier processes do not count.
    uint64_t position = 0;
    uint64_t file_bytes = 0;  // How far into the file the frames with this id have come.
  };
  // Without a mark the database stands alone, and has layout version 1 again.
  static ::rocksdb::Status PutMark(const std::optional<Mark>& mark, ::rocksdb::WriteBatch& batch);

  struct Recovered {
    bool in_use = false;  // The database has a mark.
    std::string changes;  // Of the intact frames from the mark on.
    bool torn = false;    // A part of one more frame follows, whose sync had not ended.
  };
  // Reads the log that belongs to `db`. Corruption: synced changes are missing behind those that
  // `recovered` has.
  static ::rocksdb::Status Recover(::rocksdb::DB& db, ::rocksdb::Env& env, Recovered& recovered);

  // REQUIRES: the database in `folder` has no mark.
  ::rocksdb::Status Open(::rocksdb::Env& env, const std::string& folder, uint64_t id);
  static uint64_t BlocksFor(size_t bytes);
  const Mark& end() const { return end_; }
  // Writes a frame and syncs it. REQUIRES: the frame ends at most kBlocks behind the durable mark.
  ::rocksdb::Status Append(std::string_view changes);
  // For changes that go to RocksDB alone. If RocksDB loses them, the gap shows that.
  void LeaveGap() { ++end_.position; }

 private:
  std::unique_ptr<::rocksdb::RandomRWFile> file_;
  Mark end_;
  std::string frame_;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_INTENT_LOG_H_
