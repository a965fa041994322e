clusterkit_test(wire_test LABEL unit
  SOURCES
    allocation_meter.cc
    client_golden_test.cc
    codec_test.cc
    framing_test.cc
    golden_frames.cc
    golden_test.cc
    limits_test.cc
    malformed_test.cc
    truncation_test.cc
    ${PROJECT_SOURCE_DIR}/tests/support/random_frame.cc
  LINK clusterkit::wire)

# Golden files are read from the source tree, where CLUSTERKIT_REWRITE=1 also writes them.
target_compile_definitions(wire_test PRIVATE
  WIRE_GOLDEN_DIR="${CMAKE_CURRENT_SOURCE_DIR}/golden"
  WIRE_CLIENT_GOLDEN_DIR="${CMAKE_CURRENT_SOURCE_DIR}/client_golden"
  WIRE_FUZZ_CORPUS_DIR="${PROJECT_SOURCE_DIR}/fuzz/corpus/decode")

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME wire_client_golden
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_client_golden.py)
set_tests_properties(wire_client_golden PROPERTIES LABELS unit TIMEOUT 300
  ENVIRONMENT PROTOC=$<TARGET_FILE:protobuf::protoc>)
