# Calls a replicated service from another process.
clusterkit_library(client
  SOURCES connection.cc
  PUBLIC clusterkit_core
  PRIVATE clusterkit_uv clusterkit_wire Threads::Threads)
