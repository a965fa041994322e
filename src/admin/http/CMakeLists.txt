# A node over HTTP. Without its libraries the component is still built, and refuses to listen.
clusterkit_library(http
  FOLDERS .
  INTERNAL_API admin/http/fetch.h
  PUBLIC clusterkit_core
  PRIVATE Threads::Threads)
if(NOT CLUSTERKIT_HAS_HTTP)
  clusterkit_leave_out(acceptor.cc endpoint.cc fetch.cc status_json.cc)
  return()
endif()
clusterkit_leave_out(endpoint_none.cc)

set(page ${CMAKE_CURRENT_BINARY_DIR}/status_page.cc)
file(GLOB page_parts CONFIGURE_DEPENDS page/*)
add_custom_command(OUTPUT ${page}
  COMMAND ${CMAKE_COMMAND} -DIN=${CMAKE_CURRENT_SOURCE_DIR}/page -DOUT=${page}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_page.cmake
  DEPENDS ${page_parts} embed_page.cmake)
target_sources(clusterkit_http PRIVATE ${page})
target_link_libraries(clusterkit_http PRIVATE
  ${CLUSTERKIT_HTTPLIB_TARGET} $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
# cpp-httplib throws, also in a project that does not. Nothing of that leaves the component.
target_compile_options(clusterkit_http PRIVATE -fexceptions)
