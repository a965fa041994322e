if(NOT TARGET clusterkit::postgres)
  message(STATUS "examples/postgres_arbiter is left out: it needs libpq")
  return()
endif()

add_executable(postgres_worker main.cc)
target_link_libraries(postgres_worker PRIVATE clusterkit::group clusterkit::tls
  clusterkit::postgres)
clusterkit_warnings(postgres_worker)
