# clusterkit_httplib: cpp-httplib for the examples. Debian's build has a file for pkg-config, and
# the library's own installation has one for CMake. Sets HTTPLIB_FOUND.
pkg_check_modules(HTTPLIB IMPORTED_TARGET GLOBAL cpp-httplib)
add_library(clusterkit_httplib INTERFACE)
if(HTTPLIB_FOUND)
  target_link_libraries(clusterkit_httplib INTERFACE PkgConfig::HTTPLIB)
else()
  find_package(httplib QUIET)
  if(TARGET httplib::httplib)
    target_link_libraries(clusterkit_httplib INTERFACE httplib::httplib)
    set(HTTPLIB_FOUND TRUE)
  endif()
endif()
