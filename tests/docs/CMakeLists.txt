# What the documentation shows: doc_test.py tells how a page says how it is tested. The instrumented
# builds have nothing to add.
if(CLUSTERKIT_SANITIZE)
  return()
endif()

find_package(Python3 REQUIRED COMPONENTS Interpreter)

set(doc_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/doc_test.py)

# The program of all C++ blocks; compiler messages name page and line.
file(GLOB pages CONFIGURE_DEPENDS
  ${PROJECT_SOURCE_DIR}/*.md ${PROJECT_SOURCE_DIR}/*/*.md ${PROJECT_SOURCE_DIR}/docs/*/*.md
  ${PROJECT_SOURCE_DIR}/examples/*/*.md)
file(GLOB doc_scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.py)
set(snippets ${CMAKE_CURRENT_BINARY_DIR}/doc_snippets.cc)
add_custom_command(OUTPUT ${snippets}
  COMMAND ${doc_test} write-cpp ${snippets}
  DEPENDS ${pages} ${doc_scripts} VERBATIM)
add_executable(doc_snippets ${snippets})
target_link_libraries(doc_snippets
  PRIVATE clusterkit::clusterkit clusterkit::client clusterkit::sim)
clusterkit_warnings(doc_snippets)
# What a fragment names it need not use.
target_compile_options(doc_snippets PRIVATE -Wno-unused-parameter -Wno-unused-variable
                       -Wno-unused-but-set-variable)

function(clusterkit_doc_test name)
  add_test(NAME docs_${name} COMMAND ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(docs_${name} PROPERTIES LABELS docs TIMEOUT 300)
endfunction()

clusterkit_doc_test(selftest ${doc_test} --selftest)
clusterkit_doc_test(text ${doc_test} text)
clusterkit_doc_test(facts ${doc_test} facts)
clusterkit_doc_test(links ${doc_test} links)
clusterkit_doc_test(cpp ${doc_test} cpp --program $<TARGET_FILE:doc_snippets>)
clusterkit_doc_test(cmake ${doc_test} cmake --build ${PROJECT_BINARY_DIR})
clusterkit_doc_test(shell ${doc_test} shell --build ${PROJECT_BINARY_DIR})
# Without TLS .ci/run shows it.
clusterkit_doc_test(demo ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/scripts/demo.py
                    --server $<TARGET_FILE:kvserver> --tls)
# Servers that answer in time, as the pages say.
set_tests_properties(docs_shell docs_demo PROPERTIES RUN_SERIAL TRUE TIMEOUT 900)
clusterkit_doc_test(diagrams ${Python3_EXECUTABLE} -B
                    ${PROJECT_SOURCE_DIR}/scripts/diagrams.py --check)
clusterkit_doc_test(api ${PROJECT_SOURCE_DIR}/scripts/api_docs.sh ${CMAKE_CURRENT_BINARY_DIR}/api)
set_tests_properties(docs_api PROPERTIES SKIP_RETURN_CODE 77)
clusterkit_slow_tests(docs_api docs_demo docs_shell)
