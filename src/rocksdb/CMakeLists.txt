# A state machine on RocksDB.
clusterkit_library(rocksdb
  SOURCES
    crc32c.cc
    damaged_folders.cc
    database.cc
    disowning.cc
    folder.cc
    former_stores.cc
    intent_log.cc
    log_scan.cc
    merged_changes.cc
    opening.cc
    pending_keys.cc
    reclaimer.cc
    recovery_env.cc
    safe_options.cc
    salvage.cc
    shared_threads.cc
    slot_cursor.cc
    store.cc
    stores.cc
    synced_lengths.cc
    text_log.cc
    unsynced_writes.cc
    wal_entries.cc
    writer.cc
  PUBLIC clusterkit_service ${CLUSTERKIT_ROCKSDB_TARGET})
