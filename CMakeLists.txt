cmake_minimum_required(VERSION 4.4)
project(clusterkit VERSION 0.5.0 LANGUAGES CXX)
include(cmake/Compiler.cmake)

option(BUILD_SHARED_LIBS "Build shared libraries" OFF)
# The tests reach into the libraries, which shared ones do not let them.
include(CMakeDependentOption)
cmake_dependent_option(CLUSTERKIT_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL}
  "NOT BUILD_SHARED_LIBS" OFF)
option(CLUSTERKIT_BUILD_EXAMPLES "Build the examples" ${PROJECT_IS_TOP_LEVEL})
option(CLUSTERKIT_BUILD_TOOLS "Build clusterkit-ctl and clusterkit-top" ${PROJECT_IS_TOP_LEVEL})
option(CLUSTERKIT_BUILD_BENCH "Build the measurements" ${PROJECT_IS_TOP_LEVEL})
option(CLUSTERKIT_FUZZ "Build the libFuzzer targets (clang)" OFF)
option(CLUSTERKIT_WERROR "Treat warnings as errors" ${PROJECT_IS_TOP_LEVEL})
option(CLUSTERKIT_UNITY "Compile sources in batches: two to three times as fast from scratch" ON)
set(clusterkit_all_components
  core wire node file uv tls http service client group server redis sim)
set(CLUSTERKIT_COMPONENTS ${clusterkit_all_components} CACHE STRING
  "Libraries to build; what they need is built too. Without wire no protobuf, without uv no libuv, without tls no OpenSSL")
set(CLUSTERKIT_SANITIZE "" CACHE STRING "Sanitizers for everything, as for -fsanitize=")

set(CMAKE_POSITION_INDEPENDENT_CODE ON)
# In position-independent code, g++ would else inline no function that has external linkage.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)

if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  find_program(CCACHE ccache)
  if(CCACHE)
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
    # Batches include their sources by absolute paths. In __FILE__ those would keep ccache from
    # knowing what another clone has compiled.
    add_compile_options(-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
  endif()
endif()

if(CLUSTERKIT_SANITIZE)
  add_compile_options(-fsanitize=${CLUSTERKIT_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${CLUSTERKIT_SANITIZE})
  # kvserver replaces operator new, which clang's runtime for TSan does not allow.
  if(CLUSTERKIT_SANITIZE STREQUAL "thread")
    add_link_options($<$<CXX_COMPILER_ID:Clang>:-fno-sanitize-link-c++-runtime>)
  endif()
endif()

# Where g++ inlines other than in a plain build, it sees uninitialised values inside <regex> and
# <variant> that are none.
if(CLUSTERKIT_SANITIZE OR CLUSTERKIT_UNITY OR BUILD_SHARED_LIBS)
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
endif()

# The library of GCC 16 asks for some loops to be unrolled, and clang warns that it cannot do so once
# a sanitizer has instrumented them.
if(CLUSTERKIT_SANITIZE OR CLUSTERKIT_FUZZ)
  add_compile_options($<$<CXX_COMPILER_ID:Clang>:-Wno-pass-failed>)
endif()

if(CLUSTERKIT_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "CLUSTERKIT_FUZZ needs clang: -DCMAKE_CXX_COMPILER=clang++-22")
  endif()
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=address,undefined)
endif()

include(cmake/Dependencies.cmake)

if(CLUSTERKIT_UNITY)
  set(CMAKE_UNITY_BUILD ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 24)
  # In a batch g++ takes each source for a header that others may include.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endif()

include(cmake/ClusterkitTarget.cmake)
add_subdirectory(src)
add_subdirectory(tools)
if(CLUSTERKIT_BUILD_EXAMPLES)
  add_subdirectory(examples)
endif()
if(CLUSTERKIT_BUILD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(CLUSTERKIT_BUILD_BENCH)
  add_subdirectory(bench)
endif()
if(CLUSTERKIT_FUZZ OR (CLUSTERKIT_BUILD_TESTS AND CLUSTERKIT_SANITIZE MATCHES address))
  add_subdirectory(fuzz)
endif()
# What scripts/test.sh builds by default.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(quick)
  add_dependencies(quick libraries)
  clusterkit_add_to_quick(${PROJECT_SOURCE_DIR})
endif()

include(cmake/Install.cmake)
include(cmake/Package.cmake)
