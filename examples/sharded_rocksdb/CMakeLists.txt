# A durable key-value store, if RocksDB is installed (librocksdb-dev).
if(NOT TARGET clusterkit::rocksdb)
  message(STATUS "RocksDB was not found: examples/sharded_rocksdb is left out")
  return()
endif()
add_executable(sharded_rocksdb main.cc store.h)
target_include_directories(sharded_rocksdb PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_link_libraries(sharded_rocksdb
  PRIVATE clusterkit::rocksdb clusterkit::server clusterkit::tls)
clusterkit_warnings(sharded_rocksdb)
