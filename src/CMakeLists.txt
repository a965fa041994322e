# The libraries, each made of whole folders. docs/internals/architecture.md tells what each folder
# holds.

# --- The protocol: deterministic, and with Abseil only --------------------------------------------

set(node_headers arbiter.h group_handle.h group_worker.h node.h)
file(GLOB core_headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/include/clusterkit
  ${PROJECT_SOURCE_DIR}/include/clusterkit/*.h)
list(REMOVE_ITEM core_headers ${node_headers})

clusterkit_library(core
  FOLDERS base+slots+view+events+client/rules health+controller/failover membership metadata
    metadata/bootstrap+node+node/core controller+controller/placement+controller/assignment
    bare_node bare_node/gossip
  HEADERS ${core_headers}
  INTERNAL_API controller/assignment/load_estimate.h health/commit_watch.h health/exclusions.h
    health/lag_meter.h controller/probations.h controller/failover/progress_watch.h
    node/core/node_core.h controller/placement/plan.h metadata/control_message.h
    bare_node/gossip/vote_ledger.h bare_node/gossip/voter_admission.h
    controller/failover/replica_reports.h metadata/copy_sets.h metadata/shard_index.h
    metadata/stored_ids.h base/framed_stream.h bare_node/failover_warning.h
    metadata/bootstrap/arbiter_value.h
  PUBLIC absl::status absl::statusor absl::strings absl::time absl::span
         absl::function_ref absl::any_invocable absl::btree)

# --- The three jobs -------------------------------------------------------------------------------

clusterkit_library(node
  FOLDERS node/runtime group
  HEADERS ${node_headers}
  INTERNAL_API node/runtime/seed_joining.h group/grants.h group/member_access.h
    node/runtime/internals.h
    # Exported headers name its classes, which makes those classes visible.
    group/member_state.h
  PUBLIC clusterkit_core
  PRIVATE Threads::Threads)

clusterkit_library(service
  FOLDERS service/storage+service/splits service/replication service/shards+service
    service/requests+service/migration
  INTERNAL_API service/storage/bookmark.h service/requests/traffic.h
    service/storage/harmful_calls.h
    service/migration/former_layout.h service/migration/merge.h
  PUBLIC clusterkit_node)

clusterkit_library(client
  FOLDERS client
  INTERNAL_API client/connection.h
  PUBLIC clusterkit_core
  PRIVATE clusterkit_uv clusterkit_wire Threads::Threads)

# --- Adapters: one for each outside dependency ----------------------------------------------------

clusterkit_library(wire
  FOLDERS adapters/wire
  PROTOS bus client
  INTERNAL_API adapters/wire/client_codec.h
  PUBLIC clusterkit_core
  PRIVATE protobuf::libprotobuf-lite)

clusterkit_library(file
  FOLDERS adapters/file
  INTERNAL_API adapters/file/files.h adapters/file/nodes_conf.h
  PUBLIC clusterkit_core)

clusterkit_library(uv
  FOLDERS adapters/uv
  INTERNAL_API adapters/uv/address.h adapters/uv/blocking_threads.h adapters/uv/own_loop.h
    adapters/uv/serving_thread.h
  PUBLIC clusterkit_core PkgConfig::LIBUV
  PRIVATE Threads::Threads)

clusterkit_library(tls
  FOLDERS adapters/tls
  PUBLIC clusterkit_core
  PRIVATE OpenSSL::SSL)

clusterkit_library(redis
  FOLDERS adapters/redis
  PUBLIC clusterkit_core
  PRIVATE clusterkit_node clusterkit_file clusterkit_uv)

clusterkit_library(rocksdb
  FOLDERS adapters/rocksdb
  PUBLIC clusterkit_service ${CLUSTERKIT_ROCKSDB_TARGET})

clusterkit_library(postgres
  FOLDERS adapters/postgres
  PUBLIC clusterkit_node
  PRIVATE PkgConfig::LIBPQ Threads::Threads)

clusterkit_library(kubernetes
  FOLDERS adapters/kubernetes
  PUBLIC clusterkit_node
  PRIVATE clusterkit_file ${CLUSTERKIT_HTTPLIB_TARGET} OpenSSL::SSL
    $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
if(TARGET clusterkit_kubernetes)
  # cpp-httplib throws, also in a project that does not. Only a lack of memory makes it do so here.
  target_compile_options(clusterkit_kubernetes PRIVATE -fexceptions)
endif()

# --- For operators --------------------------------------------------------------------------------

if("http" IN_LIST CLUSTERKIT_COMPONENTS)
  add_subdirectory(admin/http)
endif()

# No header of these is public, so their objects go into the processes, the simulator and
# the tools.
if("group" IN_LIST CLUSTERKIT_COMPONENTS OR "sim" IN_LIST CLUSTERKIT_COMPONENTS)
  clusterkit_objects(overview
    FOLDERS admin/overview
    PROTOS operator
    LINK clusterkit_core protobuf::libprotobuf-lite)
  if(nlohmann_json_FOUND)
    target_link_libraries(clusterkit_overview PRIVATE nlohmann_json::nlohmann_json)
    set_source_files_properties(admin/overview/overview_json.cc PROPERTIES UNITY_GROUP json)
  else()
    clusterkit_leave_out(admin/overview/overview_json.cc)
  endif()
  clusterkit_objects(process_core FOLDERS process/core LINK clusterkit_node clusterkit_overview)
endif()
if("server" IN_LIST CLUSTERKIT_COMPONENTS OR "sim" IN_LIST CLUSTERKIT_COMPONENTS)
  clusterkit_objects(server_core FOLDERS server/core LINK clusterkit_service)
  clusterkit_objects(commands FOLDERS admin/commands LINK clusterkit_overview)
endif()

# --- Processes, real and simulated ----------------------------------------------------------------

# It has all that the two kinds of process share, and no replication.
clusterkit_library(group
  FOLDERS process+admin/log
  HEADERS server/group.h server/options.h service/options.h service/state_machine.h
  INTERNAL_API admin/log/sink.h process/os_process.h process/stop_signals.h
  PUBLIC clusterkit_node
  PRIVATE clusterkit_file clusterkit_uv clusterkit_wire clusterkit_http Threads::Threads
    protobuf::libprotobuf-lite $<BUILD_INTERFACE:clusterkit_process_core>
    $<BUILD_INTERFACE:clusterkit_overview>)
if(CLUSTERKIT_HAS_HTTP)
  clusterkit_leave_out(process/http_monitor_none.cc)
else()
  clusterkit_leave_out(process/http_monitor.cc process/status_metrics.cc)
endif()

clusterkit_library(server
  FOLDERS server
  HEADERS server/server.h server/server_thread.h
  PUBLIC clusterkit_group clusterkit_service PkgConfig::LIBUV
  PRIVATE clusterkit_file clusterkit_uv Threads::Threads $<BUILD_INTERFACE:clusterkit_server_core>)

clusterkit_library(sim
  FOLDERS sim sim/campaign sim/checkers sim/pods sim/servers
  INTERNAL_API sim/campaign/campaign_main.h sim/data_plane.h sim/history.h sim/pods/setup.h
  PUBLIC clusterkit_service
  PRIVATE clusterkit_wire absl::str_format Threads::Threads protobuf::libprotobuf-lite
    $<BUILD_INTERFACE:clusterkit_commands> $<BUILD_INTERFACE:clusterkit_process_core>
    $<BUILD_INTERFACE:clusterkit_server_core> $<BUILD_INTERFACE:clusterkit_overview>)

# Enough for `cmake --install`: without tests and examples.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(libraries)
  foreach(component IN LISTS CLUSTERKIT_COMPONENTS)
    add_dependencies(libraries clusterkit_${component})
  endforeach()
endif()
