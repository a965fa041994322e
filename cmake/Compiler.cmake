# The language of the sources, and the compilers that can build them.

# The sources are C++23. The public headers stay valid C++20, and the targets ask no more of their
# users, so that a program written against an earlier release compiles with its own flags.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# No source imports a module, and CMake would not batch the sources that it scans for imports.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

set(oldest_compiler 0)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(oldest_compiler 22)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CROSSCOMPILING)
  set(oldest_compiler 15)  # scripts/arm64.sh may get no newer cross compiler.
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(oldest_compiler 16)
endif()
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS oldest_compiler)
  message(FATAL_ERROR "The compiler ${CMAKE_CXX_COMPILER} has version "
    "${CMAKE_CXX_COMPILER_VERSION}, but clusterkit needs ${oldest_compiler} or newer. Configure "
    "again with --fresh and -DCMAKE_CXX_COMPILER=PATH. docs/packages.md says where to get GCC 16.")
endif()

# Clang uses the C++ library of whichever GCC it finds, and that GCC may be an old one.
include(CheckCXXSymbolExists)
check_cxx_symbol_exists(__cpp_lib_ranges_contains version CLUSTERKIT_HAS_CXX23_LIBRARY)
if(NOT CLUSTERKIT_HAS_CXX23_LIBRARY)
  message(FATAL_ERROR "The standard library of ${CMAKE_CXX_COMPILER} is too old for C++23. "
    "Configure again with --fresh, and with a clang that uses the library of GCC 16. "
    "scripts/install_toolchain.sh sets one up.")
endif()
