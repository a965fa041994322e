# The protobuf encoding of the bus, and of what clients say.
set(proto_root ${PROJECT_SOURCE_DIR}/proto)
set(generated_root ${CMAKE_CURRENT_BINARY_DIR}/generated)
set(generated)

file(MAKE_DIRECTORY ${generated_root})
foreach(name bus client)
  set(proto_file ${proto_root}/clusterkit/v1/${name}.proto)
  set(stem ${generated_root}/clusterkit/v1/${name}.pb)
  add_custom_command(
    OUTPUT ${stem}.cc ${stem}.h
    COMMAND protobuf::protoc --cpp_out=${generated_root} -I${proto_root} ${proto_file}
    DEPENDS ${proto_file} protobuf::protoc
    COMMENT "Generating ${name}.pb.cc"
    VERBATIM)
  list(APPEND generated ${stem}.cc ${stem}.h)
endforeach()
# Each generated source has names of its own at file scope, which would clash in a batch.
set_source_files_properties(${generated_root}/clusterkit/v1/client.pb.cc PROPERTIES
  SKIP_UNITY_BUILD_INCLUSION ON)

clusterkit_library(wire
  INTERNAL_API wire/client_codec.h
  SOURCES
    client_codec.cc
    decode.cc
    encode.cc
    enums.cc
    field_path.cc
    protobuf_codec.cc
    shape.cc
    slot_runs.cc
    ${generated}
  PUBLIC clusterkit_core
  PRIVATE protobuf::libprotobuf-lite)

# Generated code is not ours to keep free of warnings: no warnings where it is compiled, and none
# from its header where it is included.
set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS -w)
target_include_directories(clusterkit_wire SYSTEM PRIVATE ${generated_root})
