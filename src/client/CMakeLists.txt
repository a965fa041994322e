# Calls a replicated service from another process.
clusterkit_library(client
  INTERNAL_API client/connection.h
  SOURCES client.cc connection.cc links.cc
  PUBLIC clusterkit_core
  PRIVATE clusterkit_uv clusterkit_wire Threads::Threads)
