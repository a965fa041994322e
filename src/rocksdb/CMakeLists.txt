# A state machine on RocksDB.
clusterkit_library(rocksdb
  SOURCES
    damaged_folders.cc
    database.cc
    disowning.cc
    folder.cc
    log_scan.cc
    opening.cc
    reclaimer.cc
    recovery_env.cc
    salvage.cc
    shared_threads.cc
    slot_cursor.cc
    store.cc
    stores.cc
    synced_lengths.cc
    unsynced_writes.cc
    wal_entries.cc
  PUBLIC clusterkit_service ${CLUSTERKIT_ROCKSDB_TARGET})
