# What the component http stands on. Debian's cpp-httplib has a file for pkg-config, and the
# library's own installation has one for CMake. Sets CLUSTERKIT_HAS_HTTP and
# CLUSTERKIT_HTTPLIB_TARGET.
option(CLUSTERKIT_HTTP "The HTTP endpoint, if cpp-httplib and nlohmann-json are installed" ON)
set(CLUSTERKIT_HAS_HTTP OFF)
set(CLUSTERKIT_HTTPLIB_TARGET "")
find_package(nlohmann_json QUIET)
if(CLUSTERKIT_HTTP AND nlohmann_json_FOUND)
  find_package(PkgConfig QUIET)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(HTTPLIB IMPORTED_TARGET cpp-httplib)
  endif()
  if(HTTPLIB_FOUND)
    set(CLUSTERKIT_HTTPLIB_TARGET PkgConfig::HTTPLIB)
  else()
    # RocksDB's package brings a Findzstd.cmake, which lacks the target that httplib links.
    find_package(zstd CONFIG QUIET)
    find_package(httplib QUIET)
    if(TARGET httplib::httplib)
      set(CLUSTERKIT_HTTPLIB_TARGET httplib::httplib)
    endif()
  endif()
endif()
if(CLUSTERKIT_HTTPLIB_TARGET)
  set(CLUSTERKIT_HAS_HTTP ON)
else()
  message(STATUS "clusterkit is built without HTTP, which needs CLUSTERKIT_HTTP, "
    "libcpp-httplib-dev and nlohmann-json3-dev")
endif()
