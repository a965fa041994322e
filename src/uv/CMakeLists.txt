# The loop, TCP and an optional thread, by libuv.
clusterkit_library(uv
  INTERNAL_API uv/address.h
  SOURCES
    address.cc
    connection.cc
    dialer.cc
    errors.cc
    handshakes.cc
    listener.cc
    lookup.cc
    loop.cc
    loop_thread.cc
    resolver.cc
    ticker.cc
    transport.cc
  PUBLIC clusterkit_core PkgConfig::LIBUV
  PRIVATE Threads::Threads)
