// Gives the space of deleted data back to the disk.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_RECLAIMER_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_RECLAIMER_H_

#include <rocksdb/db.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>

#include "absl/status/status.h"
#include "adapters/os/thread.h"

namespace clusterkit::rocks {

// RocksDB flushes and compacts by what is written, and a delete writes next to nothing. So a thread
// compacts a column family when a quarter of it is deleted, and flushes all families after that or
// after a drop, because any of them keeps the shared log.
//
// Thread-safe.
class Reclaimer {
 public:
  using FamilyPtr = std::shared_ptr<::rocksdb::ColumnFamilyHandle>;

  explicit Reclaimer(::rocksdb::DB& db);  // `db` outlives this.
  ~Reclaimer();

  absl::Status Start();  // ResourceExhausted: there is no thread for it.
  void Stop();
  void OnDeleted(const FamilyPtr& family, uint64_t bytes);
  void OnCreated(const FamilyPtr& family);
  void OnDropped(const FamilyPtr& family);

 private:
  void Run();
  // Returns how many of the deleted bytes are dealt with.
  uint64_t Compact(const FamilyPtr& family, uint64_t deleted, uint64_t lately);

  ::rocksdb::DB& db_;
  std::mutex mutex_;
  std::condition_variable ends_;
  std::atomic<bool> ended_ = false;
  std::map<FamilyPtr, uint64_t> deleted_;  // Bytes, of all families. Guarded, as the next is.
  bool dropped_ = false;
  os::Thread thread_;
};

// Whether a family of so many bytes is to be compacted. `lately`: the part of `deleted` that came
// in the last round. `tight`: the disk is nearly full.
bool IsWorthCompacting(uint64_t bytes, uint64_t deleted, uint64_t lately, bool tight);

// Of the family's files, and of what waits in memory to become one.
uint64_t BytesOf(::rocksdb::DB& db, ::rocksdb::ColumnFamilyHandle* family);

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_RECLAIMER_H_
