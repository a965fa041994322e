# The data plane of a replicated service: its rules, and the whole under the simulator's faults.
clusterkit_test(service_unit_test LABEL unit
  SOURCES catching_up_test.cc copies_on_disk_test.cc copies_test.cc formats_test.cc
    going_back_test.cc harmful_calls_test.cc leader_grants_test.cc merge_test.cc
    moves_of_many_test.cc moves_test.cc repeats_test.cc service_test.cc shard_log_test.cc
    traffic_test.cc
  LINK clusterkit::service)

# Directed tests of whole servers in the simulator.
clusterkit_test(deployment_test LABEL sim
  SOURCES ../adapters/wire/allocation_meter.cc ../admin/group_status_test.cc
    ../admin/recover_plan_test.cc ../admin/remove_test.cc ../admin/server_log_test.cc
    ../group/grants_test.cc ../group/group_handle_test.cc ../group/group_life_test.cc
    ../metadata/bootstrap/bootstrap_test.cc ../metadata/bootstrap/dropped_peer_test.cc
    ../metadata/bootstrap/seeds_test.cc dead_voter_test.cc undialled_members_test.cc
    bad_days_test.cc containment_test.cc damaged_copy_test.cc difference_test.cc distance_test.cc
    ending_calls_test.cc exact_counts_test.cc failing_calls_test.cc grey_test.cc handover_test.cc
    joint_batches_test.cc lost_state_files_test.cc lost_volume_test.cc many_shards_test.cc
    outage_test.cc overload_test.cc quick_failover_test.cc reads_test.cc restarted_copy_test.cc
    shared_links_test.cc time_and_restore_test.cc
  LINK clusterkit::sim clusterkit::server clusterkit::wire)
# For the simulated operator. The objects of the overview are in the simulator already.
target_include_directories(deployment_test SYSTEM PRIVATE
  $<TARGET_PROPERTY:clusterkit_overview,INTERFACE_INCLUDE_DIRECTORIES>)
target_link_libraries(deployment_test PRIVATE protobuf::libprotobuf-lite)
clusterkit_long_tests(deployment_test)
