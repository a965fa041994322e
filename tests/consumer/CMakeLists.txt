# Projects that know nothing of this tree, built against an installation or with these sources as a
# part of theirs. The instrumented builds have nothing to add to that.
if(CLUSTERKIT_SANITIZE)
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)

function(clusterkit_consumer_test name)
  add_test(NAME ${name} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS consumer TIMEOUT 600
                       SKIP_RETURN_CODE 77 ${has_a_core})
endfunction()

set(here ${CMAKE_CURRENT_SOURCE_DIR})
clusterkit_consumer_test(consumer ${here}/run.sh ${PROJECT_BINARY_DIR})
clusterkit_consumer_test(consumer_components ${here}/components.sh ${PROJECT_BINARY_DIR})
# Each header alone, and a project built by clang, take long: scripts/nightly.sh.
clusterkit_consumer_test(consumer_headers ${if_interface_changed}
  ${Python3_EXECUTABLE} -B ${here}/headers.py --together ${PROJECT_BINARY_DIR})
clusterkit_consumer_test(consumer_subproject ${if_interface_changed} ${here}/subproject.sh)
# A second compiler has its say where it is there.
clusterkit_consumer_test(consumer_headers_clang ${if_interface_changed}
  ${Python3_EXECUTABLE} -B ${here}/headers.py --together ${PROJECT_BINARY_DIR} clang++-22)
clusterkit_slow_tests(consumer consumer_subproject consumer_headers consumer_headers_clang)
clusterkit_long_tests(consumer consumer_subproject)
