# A state machine on RocksDB.
clusterkit_library(rocksdb
  SOURCES database.cc folder.cc reclaimer.cc slot_cursor.cc store.cc stores.cc wal_entries.cc
  PUBLIC clusterkit_service ${CLUSTERKIT_ROCKSDB_TARGET})
