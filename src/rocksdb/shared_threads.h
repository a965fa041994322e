// The threads that RocksDB shares among all databases of a process.

#ifndef CLUSTERKIT_SRC_ROCKSDB_SHARED_THREADS_H_
#define CLUSTERKIT_SRC_ROCKSDB_SHARED_THREADS_H_

#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <memory>

#include "absl/status/statusor.h"

namespace clusterkit::rocks {

// DB::Open throws if it gets no thread, and then leaves its files open and locked for good. So an
// empty database in memory starts those threads first. Keep this until the real one is open.
class SharedThreads {
 public:
  // ResourceExhausted: the system has no thread to give. FailedPrecondition: this is a forked
  // child of a process that has called it.
  static absl::StatusOr<SharedThreads> Start();

 private:
  std::unique_ptr<::rocksdb::Env> memory_;
  std::unique_ptr<::rocksdb::DB> db_;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_SHARED_THREADS_H_
