# Tests that wait for servers share a core, those that compute have one: of ctest's places,
# scripts/test.sh gives each core two.
set(has_a_core PROCESSORS 2)

# What tests say of a failure needs no debug information, and only the libraries have to be fast.
add_compile_options($<$<CONFIG:Release>:-O1> $<$<CONFIG:Release>:-g0>)

# One Catch2 main for all test programs, since it is slow to compile.
add_library(catch_main STATIC support/catch_main.cc)
target_include_directories(catch_main PUBLIC ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/src)
target_compile_features(catch_main PUBLIC cxx_std_20)

# Each test file may have a Fixture. In a batch that is another name for each of them.
function(clusterkit_fixtures target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD_UNIQUE_ID Fixture)
endfunction()

# clusterkit_test(unit LABEL unit SOURCES a_test.cc LINK clusterkit::core)
function(clusterkit_test name)
  cmake_parse_arguments(ARG "" "LABEL" "SOURCES;LINK;ARGS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE catch_main ${ARG_LINK})
  clusterkit_fixtures(${name})
  clusterkit_warnings(${name})
  add_test(NAME ${name} COMMAND ${name} ${ARG_ARGS})
  set_tests_properties(${name} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT 1800 ${has_a_core})
endfunction()

foreach(dir unit wire contract scenarios sim service redis repo consumer released)
  add_subdirectory(${dir})
endforeach()
if(CLUSTERKIT_BUILD_EXAMPLES)
  add_subdirectory(examples)
  add_subdirectory(kvserver)
  add_subdirectory(clusterkit_top)
  add_subdirectory(process)
  add_subdirectory(clients)
  add_subdirectory(docs)
endif()
