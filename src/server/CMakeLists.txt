# A replicated service as a process: loop, sockets, files.
clusterkit_library(server
  SOURCES
    apply_threads.cc
    busy_watch.cc
    command_line.cc
    event_folder.cc
    export.cc
    flags.cc
    framed_connections.cc
    group.cc
    group_calls.cc
    handler_thread.cc
    line_clients.cc
    log/narrator.cc
    log/outline_teller.cc
    log/server_log.cc
    log/sink.cc
    log/words.cc
    note_file.cc
    restore.cc
    seeds.cc
    server.cc
    server_thread.cc
    stop_signals.cc
  PUBLIC clusterkit_service PkgConfig::LIBUV
  PRIVATE clusterkit_file clusterkit_uv clusterkit_wire Threads::Threads)

target_link_libraries(clusterkit_server
  PRIVATE clusterkit_http $<BUILD_INTERFACE:clusterkit_server_core>)
clusterkit_use_ops(clusterkit_server)
if(CLUSTERKIT_HAS_HTTP)
  target_sources(clusterkit_server PRIVATE status_metrics.cc watching.cc)
else()
  target_sources(clusterkit_server PRIVATE watching_none.cc)
endif()
