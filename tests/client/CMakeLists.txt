# Clients of a service: without I/O, in the simulator, with sockets, and with processes.
clusterkit_test(client_sim_test LABEL sim
  SOURCES client_core_test.cc
  LINK clusterkit::sim clusterkit::wire)

clusterkit_test(client_test LABEL contract
  SOURCES client_test.cc framed_test.cc group_test.cc
  LINK clusterkit::server clusterkit::client clusterkit::tls clusterkit::uv OpenSSL::Crypto)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
# The test runs if the program that it is about is built.
function(clusterkit_client_process_test subject label program)
  if(NOT TARGET ${program})
    return()
  endif()
  add_test(NAME client_${subject}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${subject}.py)
  set_tests_properties(client_${subject} PROPERTIES LABELS ${label} TIMEOUT 600
    ENVIRONMENT EXAMPLES_BIN=$<TARGET_FILE_DIR:${program}>)
endfunction()

if(TARGET clusterkit::rocksdb)
  add_executable(exact_counter exact_counter.cc)
  target_link_libraries(exact_counter
    PRIVATE clusterkit::client clusterkit::rocksdb clusterkit::server)
  clusterkit_warnings(exact_counter)
  add_executable(conformance conformance.cc)
  target_link_libraries(conformance
    PRIVATE clusterkit::client clusterkit::rocksdb clusterkit::server clusterkit::tls)
  clusterkit_warnings(conformance)
endif()

clusterkit_client_process_test(exact_counts process exact_counter)
clusterkit_client_process_test(conformance process conformance)
foreach(subject python python_programs gunicorn wheel)
  clusterkit_client_process_test(${subject} examples sharded_counter)
endforeach()
clusterkit_client_process_test(fork examples sharded_counter)
clusterkit_client_process_test(protocol examples sharded_counter)
clusterkit_client_process_test(session_store examples session_store)
clusterkit_client_process_test(grpc_service examples grpc_service)
# A new machine gets gRPC only after the quick tests.
clusterkit_slow_tests(client_conformance client_exact_counts client_grpc_service)
clusterkit_crowded_tests(client_conformance client_exact_counts client_protocol)
clusterkit_not_quick(conformance exact_counter grpc_call grpc_service)
