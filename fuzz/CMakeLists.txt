# libFuzzer targets: cmake -DCLUSTERKIT_FUZZ=ON -DCMAKE_CXX_COMPILER=clang++-22
#
# Everything is instrumented (the flags are in the top-level file, before the first target); the
# fuzzer's main is linked only here. scripts/fuzz.sh runs them.
#
# The other builds with AddressSanitizer have the same targets as tests that replay the seeds.

# kvserver's decoders use the same local names, which clash in larger batches.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 8)

enable_testing()  # ctest --test-dir build/fuzz/fuzz
add_custom_target(fuzzers)
if(NOT CLUSTERKIT_FUZZ)
  add_library(replay_main STATIC replay_main.cc)
  clusterkit_warnings(replay_main)
endif()

# clusterkit_fuzzer(decode_fuzz SOURCES decode_fuzz.cc LINK clusterkit::wire)
# The name without _fuzz (and _formats) is the directory of its seeds under corpus/, and its
# dictionary under dict/, if it has any; CTest runs the target over the seeds.
function(clusterkit_fuzzer name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  add_dependencies(fuzzers ${name})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/src
                                             ${CMAKE_CURRENT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${ARG_LINK})

  string(REGEX REPLACE "(_formats)?_fuzz$" "" corpus ${name})
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${corpus})
  if(NOT EXISTS ${corpus})
    set(corpus)
  endif()
  if(NOT CLUSTERKIT_FUZZ)
    target_link_libraries(${name} PRIVATE replay_main)
    add_test(NAME ${name} COMMAND ${name} ${corpus})
    set_tests_properties(${name} PROPERTIES LABELS fuzz TIMEOUT 600 PROCESSORS 2)
    return()
  endif()
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  clusterkit_warnings(${name})
  # New inputs would go into the first directory; no runs beyond the seeds, so there are none.
  add_test(NAME ${name}_corpus COMMAND ${name} -runs=0 ${corpus})
  set_tests_properties(${name}_corpus PROPERTIES LABELS fuzz TIMEOUT 600)
endfunction()

# Of kvserver, only what is fuzzed.
find_package(liblzf REQUIRED)  # liblzf-dev
set(kvserver ${PROJECT_SOURCE_DIR}/examples/kvserver)
add_library(fuzzed_kvserver STATIC
  ${kvserver}/data/containers.cc
  ${kvserver}/data/crc64.cc
  ${kvserver}/data/dict.cc
  ${kvserver}/data/glob.cc
  ${kvserver}/data/keyspace.cc
  ${kvserver}/data/listpack.cc
  ${kvserver}/data/lzf.cc
  ${kvserver}/data/memory_use.cc
  ${kvserver}/data/rdb_decoder.cc
  ${kvserver}/data/rdb_encoder.cc
  ${kvserver}/data/rdb_strings.cc
  ${kvserver}/data/sorted_set.cc
  ${kvserver}/data/text.cc
  ${kvserver}/data/value.cc
  ${kvserver}/data/value_codec.cc
  ${kvserver}/data/ziplist.cc
  ${kvserver}/server/config.cc
  ${kvserver}/server/config_directives.cc
  ${kvserver}/server/config_file.cc
  ${kvserver}/server/config_rewrite.cc
  ${kvserver}/server/config_without_effect.cc
  ${kvserver}/server/resp_parser.cc)
target_include_directories(fuzzed_kvserver PUBLIC ${PROJECT_SOURCE_DIR}/examples)
target_link_libraries(fuzzed_kvserver PUBLIC
  clusterkit::core liblzf::liblzf
  absl::flat_hash_set absl::function_ref absl::hash absl::span absl::status absl::statusor
  absl::strings)
clusterkit_warnings(fuzzed_kvserver)

clusterkit_fuzzer(decode_fuzz SOURCES decode_fuzz.cc LINK clusterkit::wire)
clusterkit_fuzzer(framing_fuzz SOURCES framing_fuzz.cc LINK clusterkit::core)
clusterkit_fuzzer(record_fuzz SOURCES record_fuzz.cc LINK clusterkit::core)
clusterkit_fuzzer(redis_bus_fuzz SOURCES redis_bus_fuzz.cc LINK clusterkit::redis)
clusterkit_fuzzer(service_fuzz SOURCES service_fuzz.cc LINK clusterkit::service)
clusterkit_fuzzer(client_fuzz SOURCES client_fuzz.cc LINK clusterkit::wire)
clusterkit_fuzzer(tls_fuzz SOURCES tls_fuzz.cc LINK clusterkit::tls OpenSSL::SSL)
clusterkit_fuzzer(nodes_conf_fuzz SOURCES nodes_conf_fuzz.cc LINK clusterkit::file)
clusterkit_fuzzer(resp_fuzz SOURCES resp_fuzz.cc LINK fuzzed_kvserver)
clusterkit_fuzzer(payload_fuzz SOURCES payload_fuzz.cc LINK fuzzed_kvserver)
clusterkit_fuzzer(rdb_fuzz SOURCES rdb_fuzz.cc LINK fuzzed_kvserver)
clusterkit_fuzzer(config_fuzz SOURCES config_fuzz.cc LINK fuzzed_kvserver)

set(core_fuzz_sources core_fuzz.cc core/lies.cc core/network.cc core/watch.cc core/world.cc)
foreach(rules checker durability serving voting)
  list(APPEND core_fuzz_sources ${PROJECT_SOURCE_DIR}/src/sim/checkers/${rules}.cc)
endforeach()

# With sanitizers, and with the formats in which frames travel and states are kept.
clusterkit_fuzzer(core_formats_fuzz
  SOURCES ${core_fuzz_sources} core/formats.cc
  LINK clusterkit::core clusterkit::file clusterkit::wire)

# The same for speed: a run has hundreds of inputs, and sanitizers make each of them cost ten times
# as much. So this one has a core of its own.
if(CLUSTERKIT_FUZZ)
  get_target_property(core_sources clusterkit_core SOURCES)
  clusterkit_fuzzer(core_fuzz SOURCES ${core_fuzz_sources} core/no_formats.cc ${core_sources})
  target_compile_options(core_fuzz PRIVATE -O2 -fno-sanitize=address,undefined
                                           -fno-sanitize-coverage=trace-cmp)
  target_compile_definitions(core_fuzz PRIVATE _GLIBCXX_ASSERTIONS)
  target_include_directories(core_fuzz PRIVATE ${PROJECT_SOURCE_DIR}/include)
  get_target_property(core_libraries clusterkit_core LINK_LIBRARIES)
  target_link_libraries(core_fuzz PRIVATE ${core_libraries})
  target_link_options(core_fuzz PRIVATE -fno-sanitize=address,undefined)
endif()
