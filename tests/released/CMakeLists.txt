# The two promises of docs/versioning.md. Each directory in stored/ names a release.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

clusterkit_test(deprecated_test LABEL released
  SOURCES deprecated_engines_test.cc deprecated_types_test.cc
  LINK clusterkit::file clusterkit::sim clusterkit::wire)
target_compile_options(deprecated_test PRIVATE -Wno-deprecated-declarations)
clusterkit_slow_tests(deprecated_test)

function(clusterkit_released_test name labels script)
  if(script STREQUAL programs.py)
    set(condition ${if_interface_changed})
  endif()
  add_test(NAME ${name}
    COMMAND ${condition} ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 1200 SKIP_RETURN_CODE 77)
endfunction()

# The instrumented builds have nothing to add to the rest.
if(CLUSTERKIT_SANITIZE)
  return()
endif()

file(GLOB releases RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/stored stored/*)
foreach(release IN LISTS releases)
  # These two compile, so they have the label that scripts/test.sh leaves out.
  foreach(kind surface programs)
    clusterkit_released_test(released_${kind}_${release} "released;ci" ${kind}.py
      ${release} ${PROJECT_BINARY_DIR})
    set_tests_properties(released_${kind}_${release} PROPERTIES ${has_a_core})
  endforeach()
  clusterkit_long_tests(released_programs_${release})
  clusterkit_released_test(released_scripts_${release} released scripts.py
    ${release} $<TARGET_FILE:clusterkit-sim>)
endforeach()

clusterkit_released_test(released_python_package released test_python_package.py)
if(TARGET session_store)
  set_tests_properties(released_python_package PROPERTIES
    ENVIRONMENT SESSION_STORE=$<TARGET_FILE:session_store>)
endif()

if(TARGET kvserver)
  add_executable(configured_member configured_member.cc)
  target_link_libraries(configured_member PRIVATE clusterkit::server)
  clusterkit_warnings(configured_member)
  foreach(subject stored first_release_peer)
    clusterkit_released_test(released_${subject} released test_${subject}.py)
    set_tests_properties(released_${subject} PROPERTIES
      ENVIRONMENT KVSERVER=$<TARGET_FILE:kvserver>)
  endforeach()
  if(TARGET lock_service)
    clusterkit_released_test(released_stored_locks released test_stored_locks.py)
    set_tests_properties(released_stored_locks PROPERTIES
      ENVIRONMENT KVSERVER=$<TARGET_FILE:kvserver>)
  endif()
endif()
