# A member of a cluster on ports the host supplies.
clusterkit_library(node
  HEADERS ${node_headers}
  SOURCES
    node.cc
    promises.cc
    pump.cc
    view_publisher.cc
  PUBLIC clusterkit_core)
