# Debian packages, by cpack: libclusterkit-dev with all to build against, and, of shared libraries,
# libclusterkit<soversion> with those alone; and clusterkit-tools with the programs.
# scripts/package.sh makes all three.

if(NOT PROJECT_IS_TOP_LEVEL OR NOT CLUSTERKIT_INSTALL)
  return()
endif()

set(soversion ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
set(runtime_package libclusterkit${soversion})
set(development_package libclusterkit-dev)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME clusterkit)
set(CPACK_PACKAGE_VENDOR clusterkit)
set(CPACK_PACKAGE_CONTACT "The clusterkit maintainers")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Embeddable cluster control plane for C++")
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/deb)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)

set(development ${CLUSTERKIT_COMPONENTS} umbrella development-doc)
set(CPACK_COMPONENTS_ALL ${development})
set(depends libabsl-dev)
if("uv" IN_LIST CLUSTERKIT_COMPONENTS)
  list(APPEND depends libuv1-dev)
endif()
if(BUILD_SHARED_LIBS)
  list(APPEND CPACK_COMPONENTS_ALL runtime)
  list(PREPEND depends "${runtime_package} (= ${PROJECT_VERSION})")
else()
  # A shared library has linked these already.
  if("wire" IN_LIST CLUSTERKIT_COMPONENTS)
    list(APPEND depends libprotobuf-dev)
  endif()
  if("tls" IN_LIST CLUSTERKIT_COMPONENTS)
    list(APPEND depends libssl-dev)
  endif()
  if("postgres" IN_LIST CLUSTERKIT_COMPONENTS)
    list(APPEND depends libpq-dev)
  endif()
  if(CLUSTERKIT_HAS_HTTP)
    list(APPEND depends libcpp-httplib-dev)
  endif()
endif()
list(JOIN depends ", " depends)

set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME ${development_package})
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "${depends}")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION "Headers, libraries, CMake and pkg-config files.")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME ${runtime_package})
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY >=)
set(CPACK_COMPONENT_RUNTIME_DESCRIPTION "Shared libraries, for programs that were built with them.")

if(CLUSTERKIT_TOOLS AND CLUSTERKIT_BUILD_TOOLS)
  list(APPEND CPACK_COMPONENTS_ALL tools tools-doc)
  install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/clusterkit-tools
    RENAME copyright COMPONENT tools-doc EXCLUDE_FROM_ALL)
endif()
set(CPACK_DEBIAN_OPERATORS_PACKAGE_NAME clusterkit-tools)
set(CPACK_DEBIAN_OPERATORS_PACKAGE_SECTION admin)
set(CPACK_DEBIAN_OPERATORS_PACKAGE_SHLIBDEPS ON)
if(BUILD_SHARED_LIBS)
  set(CPACK_DEBIAN_OPERATORS_PACKAGE_DEPENDS "${runtime_package} (= ${PROJECT_VERSION})")
  # dpkg-shlibdeps looks for our own libraries here, since they are not installed.
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS
    ${PROJECT_BINARY_DIR}/src ${PROJECT_BINARY_DIR}/src/admin/http)
endif()
set(CPACK_COMPONENT_OPERATORS_DESCRIPTION "clusterkit-ctl and clusterkit-top, for operators.")

# Each library's own component holds the shared library too, which here is the other package's.
set(CPACK_PRE_BUILD_SCRIPTS ${PROJECT_SOURCE_DIR}/cmake/PackageSplit.cmake)
list(APPEND CPACK_PRE_BUILD_SCRIPTS ${PROJECT_SOURCE_DIR}/cmake/PackageSearchPaths.cmake)

install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/${development_package}
  RENAME copyright COMPONENT development-doc EXCLUDE_FROM_ALL)
if(BUILD_SHARED_LIBS)
  install(FILES LICENSE DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/${runtime_package}
    RENAME copyright COMPONENT runtime EXCLUDE_FROM_ALL)
endif()

include(CPack)
cpack_add_component_group(development)
cpack_add_component_group(runtime)
foreach(component IN LISTS development)
  cpack_add_component(${component} GROUP development)
endforeach()
cpack_add_component(runtime GROUP runtime)
cpack_add_component_group(operators)
cpack_add_component(tools GROUP operators)
cpack_add_component(tools-doc GROUP operators)
