# A service behind gRPC, if that is installed (libgrpc++-dev and protobuf-compiler-grpc).
find_package(PkgConfig REQUIRED)
pkg_check_modules(GRPC QUIET IMPORTED_TARGET grpc++ protobuf)
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin)
# The installed gRPC is built without sanitizers, and its headers change their layout with them.
if(NOT GRPC_FOUND OR NOT GRPC_CPP_PLUGIN OR CLUSTERKIT_SANITIZE OR CLUSTERKIT_FUZZ)
  message(STATUS "examples/grpc_service is left out: it needs gRPC, and a build without sanitizers")
  return()
endif()

set(generated counters.pb.cc counters.pb.h counters.grpc.pb.cc counters.grpc.pb.h)
add_custom_command(
  OUTPUT ${generated}
  COMMAND protobuf::protoc --cpp_out=. --grpc_out=. --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN}
          -I${CMAKE_CURRENT_SOURCE_DIR} counters.proto
  DEPENDS counters.proto
  VERBATIM)
add_library(counters_api STATIC ${generated})
target_include_directories(counters_api SYSTEM PUBLIC ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(counters_api PUBLIC PkgConfig::GRPC)

add_executable(grpc_service main.cc)
target_link_libraries(grpc_service
  PRIVATE counters_api clusterkit::client clusterkit::server clusterkit::tls)
clusterkit_warnings(grpc_service)

add_executable(grpc_call call.cc)
target_link_libraries(grpc_call PRIVATE counters_api absl::strings)
clusterkit_warnings(grpc_call)
