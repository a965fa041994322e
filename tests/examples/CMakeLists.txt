# Each example is built and run. Those that are services run under the campaign, too.
clusterkit_test(custom_transport_test LABEL contract
  SOURCES custom_transport_test.cc
  LINK custom_transport_lib contract_suites)
set_property(TEST custom_transport_test APPEND PROPERTY LABELS examples)

add_executable(check_history check_history.cc)
target_include_directories(check_history PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(check_history PRIVATE clusterkit::sim)
clusterkit_warnings(check_history)

# As processes, on ports that are free.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(subject backup failover hello_cluster logs sharded_counter sharded_rocksdb sim_failover
                topology_watch)
  add_test(NAME example_${subject}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py)
  set_tests_properties(example_${subject} PROPERTIES LABELS examples TIMEOUT 300
    ENVIRONMENT EXAMPLES_BIN=$<TARGET_FILE_DIR:hello_cluster> SKIP_RETURN_CODE 77)
endforeach()

# What operators use: clusterkit-ctl, HTTP, and the files for deployment.
if(TARGET clusterkit-ctl)
  clusterkit_test(assessment_test LABEL unit SOURCES ../admin/assessment_test.cc
    LINK clusterkit_overview)
  set(for_operators access bootstrap ctl)
  if(CLUSTERKIT_HAS_HTTP)
    list(APPEND for_operators group_operation watching deploy deployed workers)
  endif()
  if(CLUSTERKIT_HAS_HTTP AND TARGET rooms)
    list(APPEND for_operators rooms kubernetes_arbiter)
  endif()
  foreach(subject IN LISTS for_operators)
    add_test(NAME example_${subject}
      COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py)
    set_tests_properties(example_${subject} PROPERTIES LABELS examples TIMEOUT 600
      ENVIRONMENT EXAMPLES_BIN=$<TARGET_FILE_DIR:hello_cluster>)
  endforeach()
  if(CLUSTERKIT_HAS_HTTP AND TARGET postgres_worker)
    foreach(subject postgres_arbiter postgres_setups quota)
      add_test(NAME example_${subject}
        COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py)
      set_tests_properties(example_${subject} PROPERTIES LABELS examples TIMEOUT 600
        ENVIRONMENT EXAMPLES_BIN=$<TARGET_FILE_DIR:hello_cluster> SKIP_RETURN_CODE 77)
      clusterkit_slow_tests(example_${subject})
    endforeach()
    clusterkit_not_quick(postgres_worker quota_service)
  endif()
endif()

if(TARGET lock_service)
  clusterkit_test(lock_rules_test LABEL unit SOURCES lock_rules_test.cc LINK lock_rules)
  add_test(NAME example_lock_service
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_lock_service.py)
  set_tests_properties(example_lock_service PROPERTIES LABELS examples TIMEOUT 600
    ENVIRONMENT EXAMPLES_BIN=$<TARGET_FILE_DIR:lock_service>)
endif()

add_test(NAME example_command_lines
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_command_lines.py)
set_tests_properties(example_command_lines PROPERTIES LABELS examples TIMEOUT 300
  ENVIRONMENT EXAMPLES_BIN=$<TARGET_FILE_DIR:hello_cluster>)
