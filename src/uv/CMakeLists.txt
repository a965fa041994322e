# The loop, TCP and an optional thread, by libuv.
clusterkit_library(uv
  INTERNAL_API uv/address.h uv/blocking_threads.h uv/own_loop.h
  SOURCES
    address.cc
    blocking_threads.cc
    connection.cc
    dialer.cc
    errors.cc
    handshakes.cc
    listener.cc
    lookup.cc
    loop.cc
    loop_thread.cc
    own_loop.cc
    resolver.cc
    ticker.cc
    transport.cc
  PUBLIC clusterkit_core PkgConfig::LIBUV
  PRIVATE Threads::Threads)
