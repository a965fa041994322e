# A group with an arbiter in PostgreSQL, if its client library is installed (libpq-dev).
find_package(PkgConfig REQUIRED)
pkg_check_modules(LIBPQ QUIET IMPORTED_TARGET libpq)
if(NOT LIBPQ_FOUND)
  message(STATUS "examples/postgres_arbiter is left out: it needs libpq")
  return()
endif()

add_executable(postgres_worker main.cc postgres_arbiter.cc)
target_link_libraries(postgres_worker PRIVATE clusterkit::server clusterkit::tls PkgConfig::LIBPQ)
clusterkit_warnings(postgres_worker)
