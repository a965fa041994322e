# A replicated service as a process: loop, sockets, files.
clusterkit_library(server
  SOURCES
    command_line.cc
    disk_threads.cc
    founders.cc
    framed_connections.cc
    line_clients.cc
    restore.cc
    seeds.cc
    server.cc
  PUBLIC clusterkit_service PkgConfig::LIBUV
  PRIVATE clusterkit_file clusterkit_uv clusterkit_wire)
