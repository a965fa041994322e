# kvserver: a Redis-style server on clusterkit. Everything but main() is a library, for the tests.
add_library(kvserver_lib STATIC
  cluster/cluster_host.cc
  cluster/cluster_host.h
  cluster/command_util.h
  cluster/commands.cc
  cluster/commands.h
  cluster/commands_debug.cc
  cluster/commands_migration.cc
  cluster/commands_moves.cc
  cluster/commands_nodes.cc
  cluster/commands_slots.cc
  cluster/event_log.cc
  cluster/event_log.h
  cluster/event_ring.cc
  cluster/event_ring.h
  cluster/foreign_snapshot.cc
  cluster/foreign_snapshot.h
  cluster/gate.cc
  cluster/info_text.cc
  cluster/links_text.cc
  cluster/lost_slots.cc
  cluster/message_links.cc
  cluster/message_links.h
  cluster/messages.cc
  cluster/migrate_transfer.cc
  cluster/migrate_transfer.h
  cluster/migrator.cc
  cluster/migrator.h
  cluster/nodes_text.cc
  cluster/options.cc
  cluster/options.h
  cluster/redirects.cc
  cluster/redirects.h
  cluster/report.h
  cluster/shards_text.cc
  cluster/slot_jobs.cc
  cluster/slot_jobs.h
  cluster/slot_sender.cc
  cluster/slot_sender.h
  cluster/target_link.cc
  cluster/target_link.h
  commands/bitfield.cc
  commands/bitmap.cc
  commands/client.cc
  commands/client_control.cc
  commands/client_tracking.cc
  commands/command.cc
  commands/command.h
  commands/command_context.h
  commands/command_info.cc
  commands/command_util.cc
  commands/command_util.h
  commands/config.cc
  commands/connection.cc
  commands/copy.cc
  commands/counter.cc
  commands/debug.cc
  commands/debug_digest.cc
  commands/debug_digest.h
  commands/dump.cc
  commands/expire.cc
  commands/generic.cc
  commands/hash.cc
  commands/lcs.cc
  commands/list.cc
  commands/list_move.cc
  commands/member_scan.cc
  commands/migrate.cc
  commands/persistence.cc
  commands/pubsub.cc
  commands/random.cc
  commands/scan.cc
  commands/scan_options.cc
  commands/scan_options.h
  commands/scripting.cc
  commands/server.cc
  commands/set.cc
  commands/set_algebra.cc
  commands/sort.cc
  commands/sorted_set.cc
  commands/sorted_set_algebra.cc
  commands/sorted_set_pop.cc
  commands/sorted_set_range.cc
  commands/standalone.cc
  commands/string.cc
  commands/transaction.cc
  data/containers.cc
  data/containers.h
  data/crc64.cc
  data/crc64.h
  data/dict.cc
  data/dict.h
  data/entry.h
  data/glob.cc
  data/glob.h
  data/key_hash.h
  data/keyspace.cc
  data/keyspace.h
  data/listpack.cc
  data/listpack.h
  data/little_endian.h
  data/lzf.cc
  data/lzf.h
  data/member_table.h
  data/memory_use.cc
  data/memory_use.h
  data/rdb_decoder.cc
  data/rdb_decoder.h
  data/rdb_encoder.cc
  data/rdb_encoder.h
  data/rdb_strings.cc
  data/rdb_strings.h
  data/redis_version.h
  data/sha1.cc
  data/sha1.h
  data/sorted_set.cc
  data/sorted_set.h
  data/sorted_set_bounds.cc
  data/sorted_set_bounds.h
  data/text.cc
  data/text.h
  data/value.cc
  data/value.h
  data/value_codec.cc
  data/value_codec.h
  data/value_digest.cc
  data/value_digest.h
  data/ziplist.cc
  data/ziplist.h
  http/bounded_stream.h
  http/endpoint.h
  http/json_writer.cc
  http/json_writer.h
  http/metrics_text.cc
  http/monitor.cc
  http/monitor.h
  http/status_json.cc
  http/status_text.h
  replication/backlog.cc
  replication/backlog.h
  replication/commands.cc
  replication/commands.h
  replication/first_release_snapshot.cc
  replication/first_release_snapshot.h
  replication/info.cc
  replication/input.cc
  replication/newer_commands.cc
  replication/newer_commands.h
  replication/primary.cc
  replication/primary.h
  replication/replica.cc
  replication/safe_writes.cc
  replication/replica.h
  replication/replication.cc
  replication/replication.h
  replication/standalone.cc
  replication/standalone.h
  replication/state.cc
  replication/state.h
  replication/wait.cc
  replication/wait.h
  server/blocked_clients.cc
  server/blocked_clients.h
  server/busy_poll.cc
  server/busy_poll.h
  server/client.cc
  server/client.h
  server/command_feed.cc
  server/command_feed.h
  server/command_gate.h
  server/command_stats.h
  server/config.cc
  server/config.h
  server/config_directives.cc
  server/config_file.cc
  server/config_rewrite.cc
  server/config_without_effect.cc
  server/connection.cc
  server/connection.h
  server/daemon.cc
  server/daemon.h
  server/executor.cc
  server/executor.h
  server/executor_blocked.cc
  server/executor_transaction.cc
  server/files_found.cc
  server/files_found.h
  server/info.cc
  server/info.h
  server/info_sections.cc
  server/input_buffer.h
  server/key_locks.h
  server/log.cc
  server/log.h
  server/loop_handles.h
  server/pause.cc
  server/pause.h
  server/persistence.cc
  server/persistence.h
  server/pubsub.cc
  server/pubsub.h
  server/rdb_file.cc
  server/rdb_file.h
  server/reply_writer.cc
  server/reply_writer.h
  server/resp_parser.cc
  server/resp_parser.h
  server/security.cc
  server/security.h
  server/server.cc
  server/server.h
  server/server_clients.cc
  server/server_listen.cc
  server/server_waiting.cc
  server/stats.h
  server/task_queue.cc
  server/task_queue.h
  server/transaction.cc
  server/transaction.h
  server/watch_table.cc
  server/watch_table.h
)
# Headers are included as "kvserver/<folder>/<name>.h".
target_include_directories(kvserver_lib PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_compile_features(kvserver_lib PUBLIC cxx_std_20)
# So many small files take most of the time for what they include.
set_target_properties(kvserver_lib PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 8)
target_compile_options(kvserver_lib PRIVATE
  $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage -Wno-maybe-uninitialized>)
target_link_libraries(kvserver_lib PUBLIC
  clusterkit::core
  clusterkit::file
  clusterkit::node
  clusterkit::redis
  clusterkit::tls
  clusterkit::uv
  clusterkit::wire
  PkgConfig::LIBUV
  absl::any_invocable
  absl::flat_hash_set
  absl::function_ref
  absl::hash
  absl::span
  absl::status
  absl::strings
)

# The page at / is a part of the program.
set(http ${CMAKE_CURRENT_SOURCE_DIR}/http)
set(status_page ${CMAKE_CURRENT_BINARY_DIR}/status_page.cc)
add_custom_command(OUTPUT ${status_page}
  COMMAND ${CMAKE_COMMAND} -DIN=${http}/status_page.html -DOUT=${status_page}
          -P ${http}/embed_page.cmake
  DEPENDS http/status_page.html http/embed_page.cmake)
target_sources(kvserver_lib PRIVATE ${status_page})

option(CLUSTERKIT_HTTP "kvserver's HTTP endpoint, if cpp-httplib is installed" ON)
if(CLUSTERKIT_HTTP AND HTTPLIB_FOUND)
  target_sources(kvserver_lib PRIVATE http/endpoint.cc)
  target_link_libraries(kvserver_lib PRIVATE clusterkit_httplib)
else()
  message(STATUS "kvserver is built without its HTTP endpoint")
  target_sources(kvserver_lib PRIVATE http/endpoint_none.cc)
endif()

add_executable(kvserver main.cc)
target_link_libraries(kvserver PRIVATE kvserver_lib)
clusterkit_warnings(kvserver_lib)
clusterkit_warnings(kvserver)
