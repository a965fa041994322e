# The data plane of a replicated service: its rules, and the whole under the simulator's faults.
clusterkit_test(service_unit_test LABEL unit
  SOURCES catching_up_test.cc copies_on_disk_test.cc copies_test.cc
          formats_test.cc merge_test.cc going_back_test.cc traffic_test.cc
          moves_test.cc moves_of_many_test.cc repeats_test.cc
          service_test.cc shard_log_test.cc harmful_calls_test.cc leader_grants_test.cc
  LINK clusterkit::service)

# Directed tests of whole servers in the simulator.
clusterkit_test(deployment_test LABEL sim
  SOURCES bootstrap_test.cc difference_test.cc
          containment_test.cc exact_counts_test.cc grants_test.cc bad_days_test.cc
          failing_calls_test.cc grey_test.cc joint_batches_test.cc
          many_shards_test.cc quick_failover_test.cc reads_test.cc
          seeds_test.cc shared_links_test.cc time_and_restore_test.cc
          undialled_members_test.cc group_life_test.cc ending_calls_test.cc outage_test.cc
          group_handle_test.cc group_status_test.cc dropped_seeker_test.cc
          lost_state_files_test.cc distance_test.cc server_log_test.cc dead_voter_test.cc
          handover_test.cc overload_test.cc recover_plan_test.cc remove_test.cc
          restarted_copy_test.cc lost_volume_test.cc damaged_copy_test.cc
          ../wire/allocation_meter.cc
  LINK clusterkit::sim clusterkit::server clusterkit::wire)
# For the simulated operator. The objects of `ops` are in the simulator already.
target_include_directories(deployment_test SYSTEM PRIVATE
  $<TARGET_PROPERTY:clusterkit_ops,INTERFACE_INCLUDE_DIRECTORIES>)
target_link_libraries(deployment_test PRIVATE protobuf::libprotobuf-lite)
clusterkit_long_tests(deployment_test)

# With sockets, on ports that are free.
clusterkit_test(server_test LABEL contract
  SOURCES certificates_test.cc command_line_test.cc event_folder_test.cc log_sink_test.cc
          narrator_test.cc server_test.cc
  LINK clusterkit::server)

if(TARGET clusterkit::rocksdb)
  clusterkit_test(rocks_store_test LABEL unit
    SOURCES intent_log_test.cc rocks_recovery_test.cc rocks_store_test.cc rocks_cache_test.cc
            rocks_safeties_test.cc
    LINK clusterkit::rocksdb)
  # A program of its own, because it replaces operator new.
  clusterkit_test(rocks_limits_test LABEL unit
    SOURCES rocks_limits_test.cc ../wire/allocation_meter.cc LINK clusterkit::rocksdb)
endif()
