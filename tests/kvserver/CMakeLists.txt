add_executable(kvserver_test
  blocked_clients_test.cc
  cluster_report_test.cc
  cluster_words_test.cc
  command_feed_test.cc
  commands_containers_test.cc
  commands_random_test.cc
  commands_scan_test.cc
  commands_test.cc
  config_test.cc
  dict_test.cc
  executor_test.cc
  keyspace_test.cc
  member_table_test.cc
  memory_use_test.cc
  newer_servers_test.cc
  pause_test.cc
  pubsub_test.cc
  rdb_test.cc
  replication_state_test.cc
  reply_test.cc
  resp_test.cc
  server_test.cc
  slot_jobs_test.cc
  sorted_set_test.cc
  stats_test.cc
  $<$<BOOL:${CLUSTERKIT_HAS_HTTP}>:status_text_test.cc>
  text_test.cc
  transaction_test.cc
  value_codec_test.cc
  value_digest_test.cc
)
target_link_libraries(kvserver_test PRIVATE kvserver_lib)
target_compile_definitions(kvserver_test PRIVATE
  KVSERVER_RECORDED="${CMAKE_CURRENT_SOURCE_DIR}/recorded")
if(TARGET catch_main)
  target_link_libraries(kvserver_test PRIVATE catch_main)
endif()
clusterkit_fixtures(kvserver_test)
clusterkit_warnings(kvserver_test)
add_test(NAME kvserver_unit COMMAND kvserver_test)
set_tests_properties(kvserver_unit PROPERTIES LABELS unit TIMEOUT 120 ${has_a_core})
if(CLUSTERKIT_SANITIZE)
  set_tests_properties(kvserver_unit PROPERTIES TIMEOUT ${program_timeout})
endif()

# The same requests, and the same values, to both servers; skipped where there is no redis-server.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(how blocking compare exchange random)
  add_test(NAME kvserver_${how}_with_redis
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${how}_with_redis.py
            $<TARGET_FILE:kvserver>)
  set_tests_properties(kvserver_${how}_with_redis PROPERTIES
    LABELS process TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()
