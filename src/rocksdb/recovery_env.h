// Tells what a power cut has torn from what is damaged, while RocksDB recovers a database.

#ifndef CLUSTERKIT_SRC_ROCKSDB_RECOVERY_ENV_H_
#define CLUSTERKIT_SRC_ROCKSDB_RECOVERY_ENV_H_

#include <rocksdb/env.h>

#include <cstdint>

namespace clusterkit::rocks {

// RocksDB's own modes of recovery either fail at a torn end, or take damage in the middle of a log
// for its end. Through this Env, RocksDB reads a torn file only up to its last whole record, and
// gets a Corruption for a damaged one. No log is changed, so a damaged folder stays as it was.
//
// A write-ahead log is synced record by record, so only the last record can be torn, and a later
// record proves damage. A MANIFEST is synced in groups of records, and the loss of a synced one
// would leave a hole in the data. So the Env notes its synced length in the file SYNCED_MANIFEST.
//
// One Env serves one DB::Open, and must outlive that database.
class RecoveryEnv final : public ::rocksdb::EnvWrapper {
 public:
  // What becomes of the write-ahead logs.
  enum class Logs {
    kSynced,     // Only their last record may be dropped.
    kPrefix,     // All is dropped from the first record on that is broken or missing.
    kUntouched,  // RocksDB judges them.
  };
  // Of the write-ahead logs.
  struct Dropped {
    uint64_t bytes = 0;
    bool spoilt = false;  // It was more than the unfinished write of a process that has ended.
  };

  // `base` must outlive this.
  RecoveryEnv(::rocksdb::Env* base, Logs logs);

  // Valid when DB::Open has returned.
  Dropped dropped() const;

 private:
  class Files;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_SRC_ROCKSDB_RECOVERY_ENV_H_
