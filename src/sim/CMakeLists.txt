# Virtual network, disk and time, and a cluster of nodes on them.
clusterkit_library(sim
  INTERNAL_API sim/campaign/campaign_main.h
  SOURCES
    ballast.cc
    campaign/actions.cc
    campaign/actions_links.cc
    campaign/actions_machines.cc
    campaign/actions_moves.cc
    campaign/actions_operator.cc
    campaign/campaign_main.cc
    campaign/command.cc
    campaign/coverage.cc
    campaign/draft.cc
    campaign/draw.cc
    campaign/draw_bad_days.cc
    campaign/draw_data.cc
    campaign/draw_elections.cc
    campaign/draw_links.cc
    campaign/draw_machines.cc
    campaign/draw_operators.cc
    campaign/drill.cc
    campaign/fault_script.cc
    campaign/healing.cc
    campaign/known_limits.cc
    campaign/record_care.cc
    campaign/losses.cc
    campaign/minimise.cc
    campaign/report.cc
    campaign/run.cc
    campaign/setup.cc
    campaign/strikes.cc
    campaign/syntax.cc
    campaign/workload.cc
    checkers/checker.cc
    checkers/checkers.cc
    checkers/durability.cc
    checkers/restored_file.cc
    checkers/safe_writes_kept.cc
    checkers/serving.cc
    checkers/views.cc
    checkers/voting.cc
    checkers/writes_kept.cc
    cluster.cc
    data_plane.cc
    disk.cc
    faults.cc
    form.cc
    history.cc
    lineage.cc
    loop.cc
    machine.cc
    machine_on_disk.cc
    network.cc
    net_transport.cc
    pods/arbiter_row.cc
    pods/config_watch.cc
    pods/draw.cc
    pods/group_watch.cc
    pods/guard_watch.cc
    pods/orchestrator.cc
    pods/owner_watch.cc
    pods/process.cc
    pods/roster_watch.cc
    pods/run.cc
    pods/setup.cc
    pods/share_watch.cc
    pods/simulated_group.cc
    pods/stage.cc
    pods/stop_watch.cc
    pods/token_watch.cc
    pods/worker_campaign.cc
    pods/world.cc
    safe_writer.cc
    network_dial.cc
    scheduler.cc
    servers/allowance.cc
    servers/backups.cc
    servers/deployment.cc
    servers/draw.cc
    servers/errands.cc
    servers/faults.cc
    servers/grant_watch.cc
    servers/group_run.cc
    servers/guest_room.cc
    servers/kinds.cc
    servers/load.cc
    servers/load_reads.cc
    servers/operator.cc
    servers/record_watch.cc
    servers/registers.cc
    servers/rest.cc
    servers/run.cc
    servers/server.cc
    servers/setup.cc
    servers/stage.cc
    servers/strains.cc
    servers/time_watch.cc
    servers/volume.cc
    service_client.cc
    service_faults.cc
    service_script.cc
    service_workload.cc
    slot_text.cc
    zones.cc
  PUBLIC clusterkit_service
  PRIVATE clusterkit_wire absl::str_format Threads::Threads
    $<BUILD_INTERFACE:clusterkit_commands> $<BUILD_INTERFACE:clusterkit_server_core>)
clusterkit_use_ops(clusterkit_sim)

# One batch for each folder, so that a change compiles little.
set_target_properties(clusterkit_sim PROPERTIES UNITY_BUILD_MODE GROUP)
get_target_property(sources clusterkit_sim SOURCES)
foreach(source IN LISTS sources)
  cmake_path(GET source PARENT_PATH folder)
  set_source_files_properties(${source} PROPERTIES UNITY_GROUP sim_${folder})
endforeach()

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
add_executable(clusterkit-sim tool/clusterkit_sim.cc)
target_include_directories(clusterkit-sim PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(clusterkit-sim PRIVATE clusterkit_sim)
clusterkit_warnings(clusterkit-sim)
