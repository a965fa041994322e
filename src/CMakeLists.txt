# Layers 0 to 3 and the ports: the protocol. Abseil only.
set(node_headers arbiter.h group_handle.h group_worker.h node.h ownership.h view_publisher.h)
file(GLOB core_headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/include/clusterkit
  ${PROJECT_SOURCE_DIR}/include/clusterkit/*.h)
list(REMOVE_ITEM core_headers ${node_headers})

clusterkit_library(core
  HEADERS ${core_headers}
  INTERNAL_API engine/group/load_estimate.h engine/health/commit_watch.h engine/health/exclusions.h
    engine/health/lag_meter.h engine/health/probations.h engine/health/progress_watch.h
    core/node_core.h engine/placement/plan.h engine/record/note.h
    engine/gossip/vote_ledger.h engine/gossip/voter_admission.h
    engine/hosted/reports.h engine/shard/copy_sets.h model/shard_index.h wire/framed_stream.h
  SOURCES
    base/crc16.cc
    base/hex.cc
    base/random.cc
    base/utf8.cc
    model/client_protocol.cc
    model/cluster_view.cc
    model/copy_set.cc
    model/describe.cc
    model/describe_event.cc
    model/describe_trace.cc
    model/event.cc
    model/list_metrics.cc
    model/log.cc
    model/message.cc
    model/metrics.cc
    model/node_details.cc
    model/node_table.cc
    model/options.cc
    model/owners_heard.cc
    model/record.cc
    model/record_content.cc
    model/routing.cc
    model/shard_index.cc
    model/shard_leader.cc
    model/slot.cc
    model/slot_map.cc
    model/open_slots.cc
    model/voter_list.cc
    model/voter_sets.cc
    engine/gossip/candidate.cc
    engine/gossip/failover_coordinator.cc
    engine/gossip/lease_quorum.cc
    engine/gossip/vote_ledger.cc
    engine/gossip/voter_admission.cc
    engine/group/load_estimate.cc
    engine/group/load_shares.cc
    engine/group/shares.cc
    engine/health/commit_watch.cc
    engine/health/exclusions.cc
    engine/health/lag_meter.cc
    engine/health/lag_scores.cc
    engine/health/owner_watch.cc
    engine/health/probations.cc
    engine/health/progress_watch.cc
    engine/health/quick_detector.cc
    engine/hosted/reports.cc
    engine/hosted/stalled_splits.cc
    engine/hosted/vacancies.cc
    engine/membership/bulletin.cc
    engine/membership/failure_detector.cc
    engine/membership/gossip_engine.cc
    engine/membership/landmarks.cc
    engine/membership/membership.cc
    engine/placement/balance.cc
    engine/placement/board.cc
    engine/placement/forecast.cc
    engine/placement/input.cc
    engine/placement/placement.cc
    engine/placement/repair.cc
    engine/placement/requests.cc
    engine/placement/split.cc
    engine/placement/text.cc
    engine/record/consensus.cc
    engine/record/difference.cc
    engine/record/leases.cc
    engine/record/note.cc
    engine/record/proposal.cc
    engine/record/proposal_group.cc
    engine/record/proposal_hosted.cc
    engine/record/recovery.cc
    engine/record/switch.cc
    engine/record/voter_choice.cc
    engine/shard/authority.cc
    engine/shard/copy_sets.cc
    engine/shard/data_guard.cc
    engine/shard/empty_shard.cc
    engine/shard/handover.cc
    engine/shard/members.cc
    engine/shard/own_copy.cc
    engine/shard/replica_migration.cc
    engine/shard/serving.cc
    engine/shard/slot_marks.cc
    engine/shard/slot_mover.cc
    core/addresses.cc
    core/causes.cc
    core/commands.cc
    core/connections.cc
    core/current_epoch.cc
    core/effect_runner.cc
    core/handshake.cc
    core/health_monitor.cc
    core/heartbeats.cc
    core/inbox.cc
    core/invariants.cc
    core/journal.cc
    core/links.cc
    core/measure.cc
    core/meter.cc
    core/node_core.cc
    core/outbox.cc
    core/own_role.cc
    core/peers.cc
    core/slot_transfers.cc
    core/state_io.cc
    core/topology.cc
    core/gossip/acceptor.cc
    core/gossip/candidate.cc
    core/gossip/claims.cc
    core/gossip/forgetting.cc
    core/gossip/gossip_decider.cc
    core/gossip/own_data.cc
    core/gossip/lease_grants.cc
    core/gossip/own_slots.cc
    core/gossip/peer_roles.cc
    core/gossip/voters.cc
    core/record/absences.cc
    core/record/agreement.cc
    core/record/candidacy.cc
    core/record/command_queue.cc
    core/record/controller.cc
    core/record/metadata_replication.cc
    core/record/exports.cc
    core/record/health_subscriber.cc
    core/record/hosted_leases.cc
    core/record/in_sync.cc
    core/record/health_publisher.cc
    core/record/metadata_store.cc
    core/record/leases.cc
    core/record/neighbours.cc
    core/record/node_health.cc
    core/record/placer.cc
    core/record/probing.cc
    core/record/relay.cc
    core/record/projection.cc
    core/record/record_commands.cc
    core/record/record_decider.cc
    core/record/slot_assigner.cc
    core/record/status.cc
    core/record/succession.cc
    core/record/switching_decider.cc
    core/record/record_departure.cc
    core/record/sealing.cc
    core/record/token_base.cc
    core/seeds/allegiance.cc
    core/seeds/founding_decider.cc
    core/seeds/seed_dialer.cc
    core/seeds/seed_inputs.cc
    core/seeds/seekers.cc
    core/seeds/start_over.cc
    engine/seeds/arbiter_value.cc
    engine/seeds/arbitration.cc
    engine/seeds/founding.cc
    engine/seeds/heritage.cc
    engine/seeds/seed_book.cc
  PUBLIC absl::status absl::statusor absl::strings absl::time absl::span
         absl::function_ref absl::any_invocable absl::btree)

# What a client of a service decides. The simulator runs it too, and must build without libuv.
target_sources(clusterkit_core PRIVATE
  client_core/attempts.cc client_core/client_core.cc client_core/directory.cc)

# Framing needs no protobuf. It belongs to the core library, so that a transport can cut its stream
# into frames whatever the codec.
target_sources(clusterkit_core PRIVATE wire/framed_stream.cc wire/framing.cc)

clusterkit_batch_by_folder(clusterkit_core
  model+base+wire+client_core engine/gossip+core/gossip engine/health+engine/hosted
  engine/placement+engine/group engine/shard+engine/membership engine/seeds+core/seeds)

# Objects without a public header, which go into several libraries and programs.
function(clusterkit_private_objects name)
  cmake_parse_arguments(ARG "" "" "SOURCES;LINK" ${ARGN})
  add_library(clusterkit_${name} OBJECT ${ARG_SOURCES})
  target_include_directories(clusterkit_${name} PUBLIC ${PROJECT_SOURCE_DIR}/src)
  target_link_libraries(clusterkit_${name} PUBLIC ${ARG_LINK})
  clusterkit_warnings(clusterkit_${name})
  if(BUILD_SHARED_LIBS)
    set_target_properties(clusterkit_${name} PROPERTIES
      CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
  endif()
endfunction()

if("server" IN_LIST CLUSTERKIT_COMPONENTS OR "sim" IN_LIST CLUSTERKIT_COMPONENTS)
  add_subdirectory(ops)
  add_subdirectory(server_core)
  add_subdirectory(commands)
endif()
foreach(component wire node file uv tls http service client server redis sim rocksdb)
  if(component IN_LIST CLUSTERKIT_COMPONENTS)
    add_subdirectory(${component})
  endif()
endforeach()

# Enough for `cmake --install`: without tests and examples.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(libraries)
  foreach(component IN LISTS CLUSTERKIT_COMPONENTS)
    add_dependencies(libraries clusterkit_${component})
  endforeach()
endif()

if(CLUSTERKIT_BUILD_TOOLS AND "server" IN_LIST CLUSTERKIT_COMPONENTS)
  add_subdirectory(ctl)
endif()
