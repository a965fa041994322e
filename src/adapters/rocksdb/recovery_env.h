// Tells what a power cut has torn from what is damaged, while RocksDB recovers a database.

#ifndef CLUSTERKIT_ADAPTERS_ROCKSDB_RECOVERY_ENV_H_
#define CLUSTERKIT_ADAPTERS_ROCKSDB_RECOVERY_ENV_H_

#include <rocksdb/env.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace clusterkit::rocks {

// RocksDB's own modes of recovery either fail at a torn end, or take damage in the middle of a log
// for its end. Through this Env, RocksDB reads a torn file only up to its last whole record, and
// gets a Corruption for a damaged one. No log is changed, so a damaged folder stays as it was.
//
// A file is damaged if it is broken before the length that SyncedLengths has noted. The note of a
// write-ahead log lags, but such a log is synced record by record. So only its last record can be
// torn, and a later record proves damage too.
//
// The Env also closes the files of the database to other users, and writes its text log.
//
// One Env serves one DB::Open, and must outlive that database.
class RecoveryEnv final : public ::rocksdb::EnvWrapper {
 public:
  // What becomes of the write-ahead logs.
  enum class Logs {
    kSynced,  // Only their last record may be dropped.
    kPrefix,  // All is dropped from the first record on that is broken or missing.
  };
  // Hears that a log lacks more than the unfinished write of a process that has ended. RocksDB has
  // not yet replaced that log, and an error fails DB::Open.
  using OnSpoilt = std::function<::rocksdb::Status()>;

  // `base` must outlive this. `on_spoilt` may be null.
  RecoveryEnv(::rocksdb::Env* base, Logs logs, OnSpoilt on_spoilt = nullptr);

  ::rocksdb::Status NewLogger(const std::string& path,
                              std::shared_ptr<::rocksdb::Logger>* logger) override;

  // Of the write-ahead logs. Valid when DB::Open has returned.
  uint64_t dropped_bytes() const;
  // See SyncedLengths::NoteLog.
  void NoteSyncedLog();

 private:
  class Files;
};

}  // namespace clusterkit::rocks

#endif  // CLUSTERKIT_ADAPTERS_ROCKSDB_RECOVERY_ENV_H_
