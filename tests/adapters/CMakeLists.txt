# What every implementation of a port must do. The suites are a library, so that tests of other
# implementations can run them too: see the *_contract.h headers.
add_library(contract_suites STATIC
  event_loop_contract.cc
  state_store_contract.cc
  transport_contract.cc
  transport_contract_ends.cc)
target_link_libraries(contract_suites PUBLIC catch_main clusterkit::core Threads::Threads)
clusterkit_warnings(contract_suites)

clusterkit_test(contract_test LABEL contract
  SOURCES file/backup_test.cc file/file_state_store_test.cc file/nodes_conf_damage_test.cc
    file/nodes_conf_test.cc file/state_file_edits_test.cc file/stores_test.cc
    tls/tls_channel_test.cc tls/tls_files_test.cc uv/uv_accept_test.cc uv/uv_loop_test.cc
    uv/uv_names_test.cc uv/uv_node_test.cc uv/uv_tls_test.cc uv/uv_transport_test.cc
  LINK contract_suites clusterkit::file clusterkit::node clusterkit::tls clusterkit::uv
       clusterkit::wire OpenSSL::SSL)

# Starts a process and depends on real time.
clusterkit_test(nodes_conf_redis_test LABEL process
  SOURCES file/nodes_conf_redis_test.cc
  LINK clusterkit::file)

add_subdirectory(wire)
add_subdirectory(redis)

if(TARGET clusterkit::rocksdb)
  clusterkit_test(rocks_store_test LABEL unit
    SOURCES rocksdb/intent_log_test.cc rocksdb/rocks_recovery_test.cc rocksdb/rocks_store_test.cc
      rocksdb/rocks_cache_test.cc rocksdb/rocks_safeties_test.cc
    LINK clusterkit::rocksdb)
  # A program of its own, because it replaces operator new.
  clusterkit_test(rocks_limits_test LABEL unit
    SOURCES rocksdb/rocks_limits_test.cc wire/allocation_meter.cc LINK clusterkit::rocksdb)
endif()
