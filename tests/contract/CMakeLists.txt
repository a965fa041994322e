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
  SOURCES
    backup_test.cc
    file_state_store_test.cc
    nodes_conf_damage_test.cc
    nodes_conf_test.cc
    state_file_edits_test.cc
    stores_test.cc
    tls_channel_test.cc
    tls_files_test.cc
    uv_accept_test.cc
    uv_loop_test.cc
    uv_names_test.cc
    uv_node_test.cc
    uv_tls_test.cc
    uv_transport_test.cc
  LINK contract_suites clusterkit::file clusterkit::node clusterkit::tls clusterkit::uv
       clusterkit::wire OpenSSL::SSL)

# Starts a process and depends on real time.
clusterkit_test(nodes_conf_redis_test LABEL process
  SOURCES nodes_conf_redis_test.cc
  LINK clusterkit::file)
