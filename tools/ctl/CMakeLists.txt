# clusterkit-ctl, the operator's tool.
find_package(CLI11 QUIET)
if(NOT nlohmann_json_FOUND OR NOT CLI11_FOUND)
  message(STATUS "clusterkit-ctl is not built: it needs nlohmann-json3-dev and libcli11-dev")
  return()
endif()

add_executable(clusterkit-ctl config.cc input.cc main.cc merge.cc owner.cc status.cc terminal.cc)
target_link_libraries(clusterkit-ctl PRIVATE
  clusterkit_client clusterkit_commands clusterkit_overview clusterkit_file clusterkit_service
  CLI11::CLI11 absl::str_format Threads::Threads)
target_compile_definitions(clusterkit-ctl PRIVATE CLUSTERKIT_CTL_VERSION="${PROJECT_VERSION}")
target_include_directories(clusterkit-ctl PRIVATE ${PROJECT_SOURCE_DIR}/tools)
if(TARGET clusterkit_tls)
  target_link_libraries(clusterkit-ctl PRIVATE clusterkit_tls)
  target_compile_definitions(clusterkit-ctl PRIVATE CLUSTERKIT_CTL_TLS)
endif()
clusterkit_warnings(clusterkit-ctl)
clusterkit_tool(clusterkit-ctl)
