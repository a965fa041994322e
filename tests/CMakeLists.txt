# Tests that wait for servers share a core, those that compute have one: of ctest's places,
# scripts/test.sh gives each core four, or two with sanitizers, which make servers work harder.
if(CLUSTERKIT_SANITIZE)
  set(has_a_core PROCESSORS 2)
  set(program_timeout 5400)  # Simulations take about twenty times as long.
else()
  set(has_a_core PROCESSORS 4)
  set(program_timeout 1800)
endif()

# Only the libraries have to be fast, and tests compile in half the time without optimisation.
add_compile_options(-O0)
# Most of that time goes into templates that each batch instantiates again, so batches are large.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 32)

# Unoptimised programs have many symbols, which gold links several times as fast as ld.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=gold CLUSTERKIT_HAS_GOLD)
if(CLUSTERKIT_HAS_GOLD AND NOT CLUSTERKIT_SANITIZE AND NOT CMAKE_EXE_LINKER_FLAGS MATCHES fuse-ld)
  add_link_options(-fuse-ld=gold)
endif()

# One Catch2 main for all test programs, since it is slow to compile.
add_library(catch_main STATIC support/catch_main.cc)
target_include_directories(catch_main PUBLIC ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/src)
target_compile_features(catch_main PUBLIC cxx_std_20)
# The macros of Catch2 use __COUNTER__, which -Wpedantic of clang reports where they are expanded.
target_compile_options(catch_main PUBLIC $<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions>)
# Version 2 is one header; version 3 is a library.
find_package(Catch2 QUIET)
if(TARGET Catch2::Catch2)
  target_link_libraries(catch_main PUBLIC Catch2::Catch2)
endif()

# Each test file may have a Fixture. In a batch that is another name for each of them.
function(clusterkit_fixtures target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD_UNIQUE_ID Fixture)
endfunction()

# clusterkit_test(unit LABEL unit SOURCES a_test.cc LINK clusterkit::core)
function(clusterkit_test name)
  cmake_parse_arguments(ARG "" "LABEL" "SOURCES;LINK;ARGS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE catch_main ${ARG_LINK})
  # The linker keeps the first copy of an inline function. That should be the optimised one of a
  # library, since simulations spend their time there.
  if(clusterkit::sim IN_LIST ARG_LINK AND NOT BUILD_SHARED_LIBS)
    target_link_options(${name} PRIVATE "SHELL:-Wl,--whole-archive \
      $<TARGET_FILE:clusterkit_core> $<TARGET_FILE:clusterkit_service> \
      $<TARGET_FILE:clusterkit_sim> -Wl,--no-whole-archive")
  endif()
  clusterkit_fixtures(${name})
  clusterkit_warnings(${name})
  add_test(NAME ${name} COMMAND ${name} ${ARG_ARGS})
  set_tests_properties(${name} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT ${program_timeout}
    ${has_a_core})
endfunction()

# Tests that take long for what they add: scripts/test.sh leaves them to .ci/run, and does not
# build a program that has the name of one.
function(clusterkit_slow_tests)
  clusterkit_not_quick(${ARGN})
  foreach(name IN LISTS ARGN)
    if(TEST ${name})
      set_property(TEST ${name} APPEND PROPERTY LABELS ci)
    endif()
  endforeach()
endfunction()

# ctest starts these first, so that no long test runs alone at the end.
function(clusterkit_long_tests)
  foreach(name IN LISTS ARGN)
    if(TEST ${name})
      set_tests_properties(${name} PROPERTIES COST 100)
    endif()
  endforeach()
endfunction()

# With sanitizers, the servers of these tests need two cores to keep to their timeouts.
function(clusterkit_crowded_tests)
  foreach(name IN LISTS ARGN)
    if(CLUSTERKIT_SANITIZE AND TEST ${name})
      set_tests_properties(${name} PROPERTIES PROCESSORS 4 TIMEOUT 1800)
    endif()
  endforeach()
endfunction()

set(if_interface_changed ${PROJECT_SOURCE_DIR}/scripts/if_interface_changed.sh)

# The folders mirror those of src. A program takes its tests from several folders, because each
# further program would compile the same templates again.
file(GLOB rules CONFIGURE_DEPENDS base/*.cc slots/*.cc view/*.cc events/*.cc health/*.cc
  membership/*.cc metadata/*.cc controller/*.cc bare_node/*.cc)
clusterkit_test(unit_test LABEL unit SOURCES ${rules} LINK clusterkit::node Threads::Threads)
file(GLOB of_node CONFIGURE_DEPENDS node/*.cc)
clusterkit_test(node_test LABEL unit SOURCES ${of_node} LINK clusterkit::node clusterkit::wire)

foreach(dir adapters sim bare_node/scenarios service client server tools/top repo consumer released)
  add_subdirectory(${dir})
endforeach()
if(CLUSTERKIT_BUILD_EXAMPLES)
  add_subdirectory(examples)
  add_subdirectory(kvserver)
  add_subdirectory(process)
  add_subdirectory(clients)
  add_subdirectory(docs)
endif()

# What ThreadSanitizer runs: the tests in which our code has threads, and the programs that they
# need. RocksDB and libuv are not instrumented, so the preset ignores what happens inside them.
add_custom_target(with_threads)
foreach(test adapters/contract_test server/server_test adapters/rocks_store_test client/client_test
             examples/custom_transport_test examples/example_sharded_rocksdb examples/example_backup
             examples/example_sharded_counter examples/example_workers examples/example_watching
             examples/example_lock_service examples/example_rooms process/process_http
             process/process_append_log process/process_snapshots process/process_top)
  cmake_path(GET test PARENT_PATH dir)
  cmake_path(GET test FILENAME name)
  if(CLUSTERKIT_BUILD_EXAMPLES OR NOT dir MATCHES "examples|process")
    get_property(known DIRECTORY ${dir} PROPERTY TESTS)
    if(name IN_LIST known)
      set_property(TEST ${name} DIRECTORY ${dir} APPEND PROPERTY LABELS threads)
    endif()
  endif()
endforeach()
foreach(program contract_test server_test rocks_store_test client_test custom_transport_test
                sharded_rocksdb sharded_counter check_history smallest_worker workers
                lock_service rooms kvserver clusterkit-ctl clusterkit-top)
  if(TARGET ${program})
    add_dependencies(with_threads ${program})
  endif()
endforeach()
