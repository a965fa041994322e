# clusterkit-top: a terminal view of a group, a service, or a cluster of kvserver. All but drawing,
# asking and main() is a library, for the tests.
option(CLUSTERKIT_TOP "The terminal view clusterkit-top, if its libraries are installed" ON)
if(NOT CLUSTERKIT_TOP)
  message(STATUS "clusterkit-top is not built: CLUSTERKIT_TOP is off")
  return()
endif()

# Of the JSON libraries that Debian has, nlohmann-json: it is released regularly, and it parses
# without recursion, which matters for what comes from a network.
pkg_check_modules(TOP_NCURSES IMPORTED_TARGET ncursesw)
find_package(nlohmann_json QUIET)
find_package(CLI11 QUIET)
set(missing)
if(NOT CLI11_FOUND)
  list(APPEND missing libcli11-dev)
endif()
if(NOT CLUSTERKIT_HAS_HTTP)
  list(APPEND missing libcpp-httplib-dev)
endif()
if(NOT TOP_NCURSES_FOUND)
  list(APPEND missing libncurses-dev)
endif()
if(NOT nlohmann_json_FOUND)
  list(APPEND missing nlohmann-json3-dev)
endif()
if(missing)
  list(JOIN missing ", " missing)
  message(STATUS "clusterkit-top is not built: missing ${missing}")
  return()
endif()

add_library(clusterkit_top_lib STATIC
  arguments.cc
  arguments.h
  differences.cc
  differences.h
  layout.cc
  layout.h
  line.cc
  line.h
  panel_events.cc
  panel_group.cc
  panel_nodes.cc
  panel_service.cc
  panel_slots.cc
  panel_state.cc
  panels.h
  parse.cc
  parse.h
  status.h
  ui.cc
  ui.h
  view.cc
  view.h
  words.cc
  words.h
)
# Headers are included as "top/<name>.h".
target_include_directories(clusterkit_top_lib PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_include_directories(clusterkit_top_lib PUBLIC ${PROJECT_SOURCE_DIR}/src)
target_compile_features(clusterkit_top_lib PUBLIC cxx_std_20)
target_link_libraries(clusterkit_top_lib PRIVATE CLI11::CLI11 PUBLIC
  clusterkit::core
  absl::status
  absl::statusor
  absl::str_format
  absl::strings
  absl::time
  nlohmann_json::nlohmann_json
)

add_executable(clusterkit-top
  main.cc
  poller.cc
  poller.h
  terminal.cc
  terminal.h
)
target_link_libraries(clusterkit-top PRIVATE
  clusterkit_top_lib
  clusterkit::http
  PkgConfig::TOP_NCURSES
  Threads::Threads
)
clusterkit_warnings(clusterkit_top_lib)
clusterkit_warnings(clusterkit-top)
clusterkit_tool(clusterkit-top)
