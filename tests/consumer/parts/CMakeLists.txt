# A project with its own network and disk: it takes only parts of clusterkit, as an installation, or
# as sources that are built along.
cmake_minimum_required(VERSION 3.22)
project(clusterkit_parts LANGUAGES CXX)

set(PARTS core node CACHE STRING "Which of the programs to build")
set(CLUSTERKIT package CACHE STRING "Where it comes from: package, subdirectory, fetch")
set(CLUSTERKIT_SOURCE "" CACHE PATH "Of a subdirectory: its path; of fetch: an archive's")

if(CLUSTERKIT STREQUAL package)
  find_package(clusterkit 0.1 REQUIRED COMPONENTS ${PARTS})
elseif(CLUSTERKIT STREQUAL subdirectory)
  set(CLUSTERKIT_COMPONENTS ${PARTS})
  add_subdirectory(${CLUSTERKIT_SOURCE} _deps/clusterkit-build)
else()
  include(FetchContent)
  set(CLUSTERKIT_COMPONENTS ${PARTS})
  FetchContent_Declare(clusterkit URL ${CLUSTERKIT_SOURCE})
  FetchContent_MakeAvailable(clusterkit)
endif()

foreach(part IN LISTS PARTS)
  add_executable(${part}_app ${part}.cc)
  # Debian's Abseil causes a #warning. tests/consumer/headers.py checks that our headers have none.
  target_compile_options(${part}_app PRIVATE -Wall -Wextra -Wpedantic -Wconversion -Werror -Wno-cpp)
  target_link_libraries(${part}_app PRIVATE clusterkit::${part})
endforeach()
