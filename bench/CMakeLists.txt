# Measurements to be run by hand: see the comments at their beginning. The tests try the command
# lines of those that are not named here.
clusterkit_not_quick(call_counter client_load digests etcd_load floor_load hot_paths lossy_week
  nats_load noisy_week ownership placement replication session_load slow_node)

find_package(CLI11 QUIET)
if(NOT CLI11_FOUND)
  message(STATUS "The benchmarks are not built: missing libcli11-dev")
  return()
endif()
# This is optimised like the rest, because its copies of inline functions win when linking.
add_library(bench_arguments STATIC arguments.cc)
target_link_libraries(bench_arguments PRIVATE CLI11::CLI11)
target_compile_features(bench_arguments PUBLIC cxx_std_20)
clusterkit_warnings(bench_arguments)

if(TARGET sim_support)
  add_executable(mass_failure mass_failure.cc)
  target_link_libraries(mass_failure PRIVATE bench_arguments sim_support)
  clusterkit_warnings(mass_failure)
endif()

add_executable(sim_speed sim_speed.cc)
target_link_libraries(sim_speed PRIVATE bench_arguments clusterkit::sim absl::str_format)
clusterkit_warnings(sim_speed)

add_executable(lossy_week lossy_week.cc)
target_include_directories(lossy_week PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(lossy_week PRIVATE bench_arguments clusterkit::sim)
clusterkit_warnings(lossy_week)

# These programs use internal symbols, which shared libraries do not export.
if(NOT BUILD_SHARED_LIBS)
  foreach(program noisy_week slow_node)
    add_executable(${program} ${program}.cc)
    target_include_directories(${program} PRIVATE ${PROJECT_SOURCE_DIR}/src)
    target_link_libraries(${program} PRIVATE bench_arguments clusterkit::sim)
    clusterkit_warnings(${program})
  endforeach()
endif()

add_executable(links links.cc)
target_link_libraries(links PRIVATE bench_arguments clusterkit::tls clusterkit::uv)
clusterkit_warnings(links)

find_package(benchmark)
if(benchmark_FOUND)
  add_executable(hot_paths hot_paths.cc)
  target_link_libraries(hot_paths PRIVATE clusterkit::core clusterkit::node clusterkit::wire
    benchmark::benchmark)
  clusterkit_warnings(hot_paths)
endif()

add_executable(placement placement.cc)
target_link_libraries(placement PRIVATE clusterkit::core)
target_include_directories(placement PRIVATE ${PROJECT_SOURCE_DIR}/src)
clusterkit_warnings(placement)

add_executable(safe_writes safe_writes.cc)
target_link_libraries(safe_writes PRIVATE bench_arguments Threads::Threads)
clusterkit_warnings(safe_writes)

if(TARGET clusterkit_server)
  add_executable(session_load session_load.cc)
  target_link_libraries(session_load PRIVATE bench_arguments clusterkit::client)
  clusterkit_warnings(session_load)
  add_executable(ownership ownership.cc)
  target_include_directories(ownership PRIVATE ${PROJECT_SOURCE_DIR}/src
    ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(ownership PRIVATE clusterkit::server)
  clusterkit_warnings(ownership)
  add_executable(replication replication.cc)
  target_link_libraries(replication PRIVATE clusterkit::server)
  clusterkit_warnings(replication)
endif()

if(TARGET clusterkit_server AND TARGET clusterkit_rocksdb)
  add_executable(client_load client_load.cc)
  target_link_libraries(client_load PRIVATE bench_arguments clusterkit::client clusterkit::rocksdb
    clusterkit::server)
  target_include_directories(client_load PRIVATE ${PROJECT_SOURCE_DIR}/src)
  clusterkit_warnings(client_load)
  add_executable(floor_load floor_load.cc)
  target_link_libraries(floor_load PRIVATE bench_arguments clusterkit::rocksdb Threads::Threads)
  clusterkit_warnings(floor_load)
endif()

add_executable(nats_load nats_load.cc)
target_link_libraries(nats_load PRIVATE bench_arguments absl::strings Threads::Threads)
clusterkit_warnings(nats_load)

# A sanitizer replaces the same functions.
if(NOT CLUSTERKIT_SANITIZE AND NOT CLUSTERKIT_FUZZ)
  add_library(call_counter MODULE call_counter.cc)
  set_target_properties(call_counter PROPERTIES CXX_VISIBILITY_PRESET default
    LIBRARY_OUTPUT_DIRECTORY $<TARGET_FILE_DIR:nats_load>)
  target_compile_features(call_counter PRIVATE cxx_std_20)
  target_compile_options(call_counter PRIVATE -fno-builtin)
  target_link_libraries(call_counter PRIVATE ${CMAKE_DL_LIBS})
  clusterkit_warnings(call_counter)
endif()

# See examples/grpc_service for the condition.
find_package(PkgConfig REQUIRED)
pkg_check_modules(BENCH_GRPC QUIET IMPORTED_TARGET grpc++)
if(BENCH_GRPC_FOUND AND NOT CLUSTERKIT_SANITIZE AND NOT CLUSTERKIT_FUZZ)
  add_executable(etcd_load etcd_load.cc)
  target_link_libraries(etcd_load PRIVATE bench_arguments PkgConfig::BENCH_GRPC absl::strings)
  clusterkit_warnings(etcd_load)
  if(TARGET clusterkit_group)
    add_executable(messages messages.cc)
    target_link_libraries(messages PRIVATE clusterkit::group PkgConfig::BENCH_GRPC)
    clusterkit_warnings(messages)
  endif()
endif()

add_executable(digests digests.cc)
target_link_libraries(digests PRIVATE bench_arguments clusterkit::sim absl::str_format)
target_include_directories(digests PRIVATE ${PROJECT_SOURCE_DIR}/src)
clusterkit_warnings(digests)
