# One library of the project: warnings, include paths, alias, export name.
#   clusterkit_library(core HEADERS a.h SOURCES a.cc b.cc PUBLIC absl::time PRIVATE ...)
# HEADERS are its public ones, named from include/clusterkit; without them those are all in the
# directory there that has the library's name. INTERNAL_API are private headers, named from src,
# whose declarations the project's other libraries and programs link to.
function(clusterkit_library name)
  cmake_parse_arguments(ARG "" "" "HEADERS;INTERNAL_API;SOURCES;PUBLIC;PRIVATE" ${ARGN})
  set(target clusterkit_${name})
  add_library(${target} ${ARG_SOURCES})
  add_library(clusterkit::${name} ALIAS ${target})
  if(NOT ARG_HEADERS)
    file(GLOB ARG_HEADERS CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/include/clusterkit
      ${PROJECT_SOURCE_DIR}/include/clusterkit/${name}/*.h)
  endif()
  set_target_properties(${target} PROPERTIES
    EXPORT_NAME ${name}
    CLUSTERKIT_HEADERS "${ARG_HEADERS}")
  target_compile_features(${target} PUBLIC cxx_std_20)
  target_include_directories(${target}
    PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:include>
    PRIVATE ${PROJECT_SOURCE_DIR}/src)
  target_link_libraries(${target} PUBLIC ${ARG_PUBLIC} PRIVATE ${ARG_PRIVATE})
  clusterkit_warnings(${target})
  list(TRANSFORM ARG_HEADERS PREPEND clusterkit/)
  clusterkit_export(${target} ${ARG_HEADERS} ${ARG_INTERNAL_API})
endfunction()

# Compiles the sources of each folder as one batch, so that a change compiles little, and a new file
# moves no other file to another batch. An argument such as `a+b` joins small folders, because each
# batch reads the same headers again. The target's own folder is `.`.
function(clusterkit_batch_by_folder target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  foreach(source IN LISTS sources)
    cmake_path(GET source PARENT_PATH batch)
    if(batch STREQUAL "")
      set(batch .)
    endif()
    foreach(joined IN LISTS ARGN)
      string(REPLACE "+" ";" folders ${joined})
      if(batch IN_LIST folders)
        list(GET folders 0 batch)
      endif()
    endforeach()
    string(MAKE_C_IDENTIFIER ${batch} batch)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${batch})
  endforeach()
endfunction()

# A shared library exports what these headers declare, and nothing else. So that no declaration
# needs a mark, each source begins with those headers, read with default visibility; all that
# follows is hidden. The version script keeps instantiations of others' templates inside.
# So a private name must differ from all exported ones. A static build writes the list too, for
# scripts/check_exports.py.
function(clusterkit_export target)
  list(TRANSFORM ARGN REPLACE "(.+)" "#include \"\\1\"" OUTPUT_VARIABLE headers)
  list(JOIN headers "\n" includes)
  set(exported ${CMAKE_CURRENT_BINARY_DIR}/${target}_exported.h)
  file(CONFIGURE OUTPUT ${exported} @ONLY CONTENT
    "#pragma GCC visibility push(default)\n@includes@\n#pragma GCC visibility pop\n")
  get_target_property(type ${target} TYPE)
  if(NOT type STREQUAL "SHARED_LIBRARY")
    return()
  endif()
  set(script ${PROJECT_SOURCE_DIR}/cmake/exports.map)
  set_target_properties(${target} PROPERTIES
    CXX_VISIBILITY_PRESET hidden
    VISIBILITY_INLINES_HIDDEN ON
    LINK_DEPENDS ${script})
  target_compile_options(${target} PRIVATE "SHELL:-include ${exported}")
  target_link_options(${target} PRIVATE -Wl,--version-script=${script} -Wl,--no-undefined)
endfunction()

# A program that is installed, as the component `tools`. The target `libraries` builds it.
function(clusterkit_tool target)
  set_property(GLOBAL APPEND PROPERTY CLUSTERKIT_TOOLS ${target})
  if(TARGET libraries)
    add_dependencies(libraries ${target})
  endif()
endfunction()

# Programs that no test runs but a slow one. The target `quick` leaves them out.
function(clusterkit_not_quick)
  set_property(GLOBAL APPEND PROPERTY CLUSTERKIT_NOT_QUICK ${ARGN})
endfunction()

# Adds the other programs of a directory, and of those below it, to the target `quick`.
function(clusterkit_add_to_quick directory)
  get_property(left_out GLOBAL PROPERTY CLUSTERKIT_NOT_QUICK)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(type STREQUAL "EXECUTABLE" AND NOT target IN_LIST left_out)
      add_dependencies(quick ${target})
    endif()
  endforeach()
  get_directory_property(below DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(directory IN LISTS below)
    clusterkit_add_to_quick(${directory})
  endforeach()
endfunction()

function(clusterkit_warnings target)
  # The sources leave out the fields that keep their defaults.
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wno-missing-field-initializers
    $<$<CXX_COMPILER_ID:Clang>:-Wno-missing-braces>)
  if(CLUSTERKIT_WERROR)
    target_compile_options(${target} PRIVATE -Werror)
  endif()
endfunction()
