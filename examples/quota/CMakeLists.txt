# The main example of a group. Its test under virtual time needs no database.
add_executable(quota_simulated_test simulated_test.cc)
target_link_libraries(quota_simulated_test PRIVATE clusterkit::sim)
clusterkit_warnings(quota_simulated_test)

# The service runs in front of PostgreSQL, if libpq-dev is installed.
if(NOT TARGET clusterkit::postgres OR NOT CLUSTERKIT_HAS_HTTP)
  message(STATUS "examples/quota has no program: it needs libpq and cpp-httplib")
  return()
endif()

add_executable(quota_service http_api.cc main.cc postgres_ledger.cc)
target_link_libraries(quota_service PRIVATE clusterkit::group clusterkit::tls clusterkit::postgres
  ${CLUSTERKIT_HTTPLIB_TARGET})
clusterkit_warnings(quota_service)
