// Makes one batch for RocksDB of the changes of many syncs.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_MERGED_CHANGES_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_MERGED_CHANGES_H_

#include <rocksdb/db.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "adapters/rocksdb/changes.h"
#include "adapters/rocksdb/crc32c.h"
#include "adapters/rocksdb/reclaimer.h"

namespace clusterkit::rocks {

// The changes of one column family. Only the last change of each key reaches the batch, and the
// keys are sorted, which makes their inserts cheaper. Thread-compatible.
class MergedChanges {
 public:
  using ByFamily = std::map<uint32_t, MergedChanges>;
  struct Target {
    ::rocksdb::DB& db;
    const Reclaimer::FamilyPtr& family;
    Reclaimer& reclaimer;
    ::rocksdb::WriteBatch& batch;
  };

  // Adds whole syncs, whose bytes must outlive `families`. Corruption: they are malformed.
  static ::rocksdb::Status Read(std::string_view syncs, ByFamily& families);

  std::string_view bookmark() const { return bookmark_; }
  // Whether the first of these syncs came right after the one with that bookmark.
  bool Follows(std::string_view bookmark) const { return follows_ == Crc32c(bookmark); }
  // Adds all but the bookmark. REQUIRES: the family has all earlier changes.
  ::rocksdb::Status Fill(const Target& target);

 private:
  struct KeyChange {
    uint32_t slot, order;
    std::string_view key;
    std::optional<std::string_view> value;
  };
  // A batch that is trimmed before its insert never reaches RocksDB.
  struct Batches {
    void Trim(std::string_view key) {
      if (kept.erase(key) == 0) trimmed.push_back(key);
    }
    absl::btree_map<std::string_view, std::string_view> kept;
    std::vector<std::string_view> trimmed;
  };

  void Add(const StoredChange& change);
  ::rocksdb::Status FillClears(const Target& target) const;
  ::rocksdb::Status FillKeys(const Target& target);
  ::rocksdb::Status FillRecords(const Target& target) const;
  ::rocksdb::Status FillRequests(const Target& target);

  std::optional<uint32_t> follows_;
  std::string_view bookmark_;
  std::vector<KeyChange> keys_;
  absl::btree_map<uint32_t, size_t> cleared_;  // By slot: the order of the first key that counts.
  Batches records_, records_in_wal_, requests_;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_MERGED_CHANGES_H_
