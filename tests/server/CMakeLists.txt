# With sockets, on ports that are free.
clusterkit_test(server_test LABEL contract
  SOURCES ../admin/certificates_test.cc ../admin/event_folder_test.cc ../admin/log_sink_test.cc
    ../admin/narrator_test.cc command_line_test.cc server_test.cc
  LINK clusterkit::server)

# The library in somebody else's process. The tests fork, and go on in the children with threads,
# which ThreadSanitizer does not allow; and every sanitizer has its own versions of libc's calls.
if(CLUSTERKIT_SANITIZE OR NOT TARGET clusterkit::rocksdb OR NOT CLUSTERKIT_HAS_HTTP)
  return()
endif()

clusterkit_test(host_test LABEL contract
  SOURCES dying_test.cc failing_calls.cc idle_test.cc living_test.cc starting_test.cc
  LINK clusterkit::client clusterkit::rocksdb clusterkit::server clusterkit::tls clusterkit::uv
       clusterkit::wire OpenSSL::Crypto ${CMAKE_DL_LIBS}
  ARGS "~each call of*")
add_test(NAME host_failing_calls COMMAND host_test "each call of*")
set_tests_properties(host_failing_calls PROPERTIES LABELS contract TIMEOUT ${program_timeout})
clusterkit_slow_tests(host_failing_calls)
# It defines functions of libc, which the shared libraries must find.
set_target_properties(host_test PROPERTIES ENABLE_EXPORTS ON)
set_source_files_properties(failing_calls.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
