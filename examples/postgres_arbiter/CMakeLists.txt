# A group with an arbiter in PostgreSQL, if its client library is installed (libpq-dev).
find_package(PkgConfig REQUIRED)
pkg_check_modules(LIBPQ QUIET IMPORTED_TARGET libpq)
if(NOT LIBPQ_FOUND)
  message(STATUS "examples/postgres_arbiter is left out: it needs libpq")
  return()
endif()

add_library(postgres_arbiter STATIC postgres_arbiter.cc postgres_connection.cc)
target_link_libraries(postgres_arbiter PUBLIC clusterkit::node PkgConfig::LIBPQ)
clusterkit_warnings(postgres_arbiter)

add_executable(postgres_worker main.cc)
target_link_libraries(postgres_worker PRIVATE clusterkit::group clusterkit::tls postgres_arbiter)
clusterkit_warnings(postgres_worker)
