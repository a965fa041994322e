# Checks of the source tree itself, and of the models that the election rules rest on.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

function(clusterkit_script_test name label)
  add_test(NAME ${name} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 300 ${has_a_core})
endfunction()

set(python ${Python3_EXECUTABLE} -B)
foreach(script check_layers tidy check_exports test_summary mutants)
  clusterkit_script_test(${script}_selftest repo
    ${python} ${PROJECT_SOURCE_DIR}/scripts/${script}.py --selftest)
endforeach()
foreach(script check_layers tidy)
  clusterkit_script_test(${script} repo ${python} ${PROJECT_SOURCE_DIR}/scripts/${script}.py)
endforeach()

# Shared libraries are built at night. This tells from the static ones whether they would link.
clusterkit_script_test(check_exports repo
  ${python} ${PROJECT_SOURCE_DIR}/scripts/check_exports.py ${PROJECT_BINARY_DIR})

# The linters themselves are a stage of .ci/run, which installs them.
clusterkit_script_test(lint_selftest repo
  ${python} ${PROJECT_SOURCE_DIR}/scripts/lint.py --selftest)
clusterkit_slow_tests(lint_selftest)
clusterkit_script_test(stages repo ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_stages.py)

# The planted mistakes themselves take longer: scripts/mutants.sh.
clusterkit_script_test(mutants_check repo
  ${python} ${PROJECT_SOURCE_DIR}/scripts/mutants.py --check)

if(EXISTS ${PROJECT_SOURCE_DIR}/verification/run.sh)
  # All of them take five minutes, and run at night.
  clusterkit_script_test(models model ${PROJECT_SOURCE_DIR}/verification/run.sh --changed)
  set_tests_properties(models PROPERTIES TIMEOUT 2400)
endif()
