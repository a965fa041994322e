# Server processes, stock redis-cli, no library code. One ctest test for each file. They wait more
# than they work, and bear with a busy machine, so several may run at a time.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# With sanitizers servers are several times slower; what is only about the dialogue with stock
# tools is not tested a second time there.
set(subjects startup blocking cluster redis replication resync snapshots stale_copies transactions
             failover found_files hostile pubsub safe_writes soak_checker state_file tls
             append_log defaults)
if(CLUSTERKIT_HAS_HTTP)
  list(APPEND subjects http status_page)
endif()
if(TARGET clusterkit-top)
  list(APPEND subjects top)
endif()
if(NOT CLUSTERKIT_SANITIZE)
  list(APPEND subjects handover import load migrate migration mixed_cluster operator reshard
                       slot_moves)
endif()

if(TARGET kvserver)
  foreach(subject ${subjects})
    add_test(NAME process_${subject}
      COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py)
    set_tests_properties(process_${subject} PROPERTIES LABELS process TIMEOUT 600
      ENVIRONMENT KVSERVER=$<TARGET_FILE:kvserver> SKIP_RETURN_CODE 77)
  endforeach()
  # The same with TLS between all of them.
  foreach(subject failover mixed_cluster pubsub)
    if(subject IN_LIST subjects)
      add_test(NAME process_tls_${subject}
        COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py)
      set_tests_properties(process_tls_${subject} PROPERTIES LABELS process TIMEOUT 600
        ENVIRONMENT "KVSERVER=$<TARGET_FILE:kvserver>;KVSERVER_TLS=1" SKIP_RETURN_CODE 77)
    endif()
  endforeach()
  if(NOT CLUSTERKIT_SANITIZE)
    # What operators do with stock tools, once more in the default mode.
    foreach(run operator reshard "handover;ByShutdown;Everything")
      list(POP_FRONT run subject)
      add_test(NAME process_default_${subject}
        COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py ${run})
      set_tests_properties(process_default_${subject} PROPERTIES LABELS process TIMEOUT 600
        ENVIRONMENT "KVSERVER=$<TARGET_FILE:kvserver>;KVSERVER_DEFAULT_MODE=1")
    endforeach()
    add_test(NAME process_storm
      COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/storm.py 60)
    set_tests_properties(process_storm PROPERTIES LABELS process TIMEOUT 600
      ENVIRONMENT KVSERVER=$<TARGET_FILE:kvserver> SKIP_RETURN_CODE 77)
  endif()
  if(TARGET clusterkit-top)
    set_property(TEST process_top APPEND PROPERTY
      ENVIRONMENT CLUSTERKIT_TOP=$<TARGET_FILE:clusterkit-top>)
  endif()
endif()

# nemesis/run.py takes too long for every change, so only its judge is tested here.
if(TARGET clusterkit::rocksdb)
  add_executable(nemesis_counters nemesis/counters.cc)
  target_link_libraries(nemesis_counters
    PRIVATE clusterkit::client clusterkit::rocksdb clusterkit::server)
  clusterkit_warnings(nemesis_counters)
endif()
foreach(part history rounds)
  add_test(NAME process_nemesis_${part}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/nemesis/test_${part}.py)
  set_tests_properties(process_nemesis_${part} PROPERTIES LABELS process TIMEOUT 60
    ENVIRONMENT CHECK_HISTORY=$<TARGET_FILE:check_history>)
endforeach()

# power/run.py runs at night. The tests without syncs are skipped without root or loop devices.
if(TARGET sharded_rocksdb AND TARGET clusterkit-ctl)
  set(recovery ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/power/test_recovery.py)
  add_test(NAME process_salvage COMMAND ${recovery} Damage)
  add_test(NAME process_power_without_syncs COMMAND ${recovery} WithoutSyncs)
  set_tests_properties(process_salvage process_power_without_syncs PROPERTIES LABELS process
    TIMEOUT 600 ENVIRONMENT EXAMPLES_BIN=$<TARGET_FILE_DIR:sharded_rocksdb> SKIP_RETURN_CODE 77)
  clusterkit_slow_tests(process_power_without_syncs)
endif()

clusterkit_slow_tests(process_handover process_hostile process_load process_migrate
                      process_mixed_cluster process_reshard process_slot_moves process_storm
                      process_tls_failover process_tls_mixed_cluster process_tls_pubsub
                      process_redis process_replication process_snapshots process_tls
                      process_default_handover process_default_operator process_default_reshard)
clusterkit_long_tests(process_handover process_hostile process_load process_mixed_cluster
                      process_operator process_redis process_replication process_reshard
                      process_slot_moves process_snapshots process_storm process_tls
                      process_tls_mixed_cluster)
