# A server without I/O. No header of it is public, so its objects go into both the server and the
# simulator.
clusterkit_private_objects(server_core
  SOURCES backup_source.cc certificates.cc framed_clients.cc group_status.cc operations.cc
    readiness.cc server_core.cc settings.cc status.cc
  LINK clusterkit_service clusterkit_ops)
