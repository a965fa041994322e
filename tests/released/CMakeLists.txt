# What each release has stored opens: docs/versioning.md. Each directory in stored/ names a release.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

function(clusterkit_released_test name script)
  add_test(NAME ${name}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS released TIMEOUT 1200 SKIP_RETURN_CODE 77)
endfunction()

# The instrumented builds have nothing to add to the rest.
if(CLUSTERKIT_SANITIZE)
  return()
endif()

file(GLOB releases RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/stored stored/*)
foreach(release IN LISTS releases)
  clusterkit_released_test(released_scripts_${release} scripts.py
    ${release} $<TARGET_FILE:clusterkit-sim>)
endforeach()

if(TARGET kvserver)
  add_executable(configured_member configured_member.cc)
  target_link_libraries(configured_member PRIVATE clusterkit::server)
  clusterkit_warnings(configured_member)
  set(subjects stored)
  if(TARGET lock_service)
    list(APPEND subjects stored_locks)
  endif()
  if(TARGET postgres_worker)
    list(APPEND subjects stored_arbiter)
  endif()
  foreach(subject IN LISTS subjects)
    clusterkit_released_test(released_${subject} test_${subject}.py)
    set_tests_properties(released_${subject} PROPERTIES
      ENVIRONMENT KVSERVER=$<TARGET_FILE:kvserver>)
  endforeach()
  if(TARGET postgres_worker)
    clusterkit_slow_tests(released_stored_arbiter)
  endif()
endif()
