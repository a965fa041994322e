# One library of the project, if its component is wanted.
#   clusterkit_library(core FOLDERS a+b c HEADERS a.h PUBLIC absl::time PRIVATE ...)
# clusterkit_sources() explains FOLDERS and PROTOS. HEADERS are the public ones, named from
# include/clusterkit; without them those are all in the directory there that has the library's name.
# INTERNAL_API are private headers, named from src, whose declarations the project's other libraries
# and programs link to.
function(clusterkit_library name)
  if(NOT name IN_LIST CLUSTERKIT_COMPONENTS)
    return()
  endif()
  cmake_parse_arguments(ARG "" "" "FOLDERS;PROTOS;HEADERS;INTERNAL_API;PUBLIC;PRIVATE" ${ARGN})
  set(target clusterkit_${name})
  add_library(${target})
  clusterkit_sources(${target} PRIVATE FOLDERS ${ARG_FOLDERS} PROTOS ${ARG_PROTOS})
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

# Objects without a public header, which go into several libraries and programs.
function(clusterkit_objects name)
  cmake_parse_arguments(ARG "" "" "FOLDERS;PROTOS;LINK" ${ARGN})
  set(target clusterkit_${name})
  add_library(${target} OBJECT)
  clusterkit_sources(${target} PUBLIC FOLDERS ${ARG_FOLDERS} PROTOS ${ARG_PROTOS})
  target_include_directories(${target} PUBLIC ${PROJECT_SOURCE_DIR}/src)
  target_link_libraries(${target} PUBLIC ${ARG_LINK})
  clusterkit_warnings(${target})
  if(BUILD_SHARED_LIBS)
    set_target_properties(${target} PROPERTIES
      CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
  endif()
endfunction()

# Gives a target all sources of FOLDERS, and the code of the schemas PROTOS, whose headers have the
# scope `scope`. Each folder is compiled as one batch, so that a change compiles little. `a+b` joins
# small folders, because each batch reads the same headers again.
function(clusterkit_sources target scope)
  cmake_parse_arguments(ARG "" "" "FOLDERS;PROTOS" ${ARGN})
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  foreach(joined IN LISTS ARG_FOLDERS)
    string(REPLACE "+" ";" folders ${joined})
    list(GET folders 0 first)
    string(MAKE_C_IDENTIFIER ${first} batch)
    list(TRANSFORM folders APPEND /*.cc)
    file(GLOB sources CONFIGURE_DEPENDS ${folders})
    target_sources(${target} PRIVATE ${sources})
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP ${batch})
  endforeach()

  set(root ${CMAKE_CURRENT_BINARY_DIR}/${target}_generated)
  foreach(name IN LISTS ARG_PROTOS)
    set(schema ${PROJECT_SOURCE_DIR}/proto/clusterkit/v1/${name}.proto)
    set(stem ${root}/clusterkit/v1/${name}.pb)
    file(MAKE_DIRECTORY ${root})
    add_custom_command(OUTPUT ${stem}.cc ${stem}.h
      COMMAND protobuf::protoc --cpp_out=${root} -I${PROJECT_SOURCE_DIR}/proto ${schema}
      DEPENDS ${schema} protobuf::protoc
      COMMENT "Generating ${name}.pb.cc"
      VERBATIM)
    target_sources(${target} PRIVATE ${stem}.cc ${stem}.h)
    # Generated code is not ours to keep free of warnings.
    set_source_files_properties(${stem}.cc PROPERTIES COMPILE_OPTIONS -w)
    target_include_directories(${target} SYSTEM ${scope} ${root})
  endforeach()
endfunction()

# These sources of a folder are not compiled.
function(clusterkit_leave_out)
  set_source_files_properties(${ARGN} PROPERTIES HEADER_FILE_ONLY ON)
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
