// Log entries that RocksDB keeps in its write-ahead log alone.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_WAL_ENTRIES_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_WAL_ENTRIES_H_

#include <rocksdb/wal_filter.h>
#include <rocksdb/write_batch.h>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace clusterkit::rocks {

struct LogChanges {
  std::string_view entries;            // Each behind its length.
  uint64_t number = 0;                 // Of the batch that they make.
  std::vector<uint64_t> trimmed = {};  // The numbers of earlier batches that are deleted.
};

// An entry is trimmed a round trip after it was written, and only a restart reads it. As a key it
// would cost two inserts into a memtable, and as much room there as the data. So entries are "log
// data" of their batch, and this filter finds them when RocksDB replays its write-ahead log.
//
// The entries are lost once RocksDB has flushed all families, which each start does. That costs a
// snapshot of the slots that they have changed, and no data: see LogStore.
//
// Thread-compatible.
class WalEntries final : public ::rocksdb::WalFilter {
 public:
  using Batches = std::map<uint64_t, std::string>;  // See LogChanges.

  static ::rocksdb::Status Put(uint32_t family, const LogChanges& changes,
                               ::rocksdb::WriteBatch& batch);
  // Notes the entries of a batch that is replayed.
  void Find(const ::rocksdb::WriteBatch& batch);
  // What the replay has found, and was not trimmed. Once.
  Batches Take(uint32_t family);

  const char* Name() const override { return "clusterkit"; }
  WalProcessingOption LogRecordFound(unsigned long long number, const std::string& file,
                                     const ::rocksdb::WriteBatch& batch,
                                     ::rocksdb::WriteBatch* other, bool* changed) override;

 private:
  std::map<uint32_t, Batches> found_;  // By the id of a family, which RocksDB never uses again.
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_WAL_ENTRIES_H_
