# The protocol as readable text: each *.txt is a scenario in a simulated cluster.
#
# The scenarios by section of Redis's cluster specification. The headers of the engines name the
# same sections after "Spec:". tests/docs checks that no scenario is missing here.
#
# - Cluster node attributes: `node_details`
# - The cluster bus; Cluster topology: `meet_and_gossip`, `link_resets`, `all_addresses_change`,
#   `address_changed_at_run_time`, `addresses_exchanged`, `unannounced_addresses`, `lost_messages`
# - Node handshake: `meet_and_gossip`, `meet_early`, `cluster_name_mismatch`, `two_clusters_meet`
# - Failure detection: `pfail_silence`, `pfail_crash_evidence`, `short_pause`, `one_way_cut`,
#   `fail_by_majority`, `two_primaries`, `fail_cleared`, `fail_notice_needs_proof`, `fast_restart`,
#   `minority_cannot_fail`
# - Cluster current epoch; Configuration epoch: `epoch_story`
# - Replica election and promotion: `failover_basic`, `failover_power_cut`, `two_shards_fail`,
#   `seven_shards`, `data_too_old`, `stale_copy`, `never_synced`
# - Replica migration: `replica_migration`, `replica_of_replica`, `replica_of_witness`
# - Replica rank: `rank_by_progress`, `rank_without_final_progress`, `tie_by_smaller_id`,
#   `replica_priority`
# - The reply to a vote request: `freshness_refusal`, `freshness_gives_in`, `new_voter_abstains`,
#   `new_voter_needed`, `votes_survive_restart`
# - Hash slots configuration propagation: `slot_claims_by_epoch`, `unclaimed_slot`,
#   `last_slot_lost`, `last_slot_lost_by_the_dead`, `replicas_follow`
# - UPDATE messages, a closer look: `stale_claimant_update`
# - How nodes rejoin the cluster: `old_primary_returns`, `data_missing`, `data_missing_old_copies`,
#   `data_missing_and_cut_off`, `data_missing_overruled`, `stranger_at_the_address`
# - configEpoch conflicts resolution algorithm: `epoch_collision`, `epoch_story`
# - Node resets; Removing nodes from a cluster: `reset`, `forget_with_ban`, `forget_and_meet`,
#   `forget_slot_owner`
# - ASK redirection; Live reconfiguration: `slot_move`, `slot_move_goes_on`, `slot_move_of_all`,
#   `slot_move_target_leaves`, `slot_move_by_hand`, `slot_taken_power_cut`,
#   `slot_move_unheard_by_replica`
# - Manual failover: `manual_failover`, `failover_forced`, `failover_given_up`, `handover`
# - Write safety; Availability: `minority_stops_serving`, `paused_primary`, `two_majorities`,
#   `coverage_off`, `slow_disk`, `failing_disk`, `host_stall`
# - Not in the specification, causes of events: `causes`
# - Not in the specification, two processes with one id: `twin`
# - Not in the specification, voters without slots: `one_primary_one_replica_one_witness`,
#   `voting_at_run_time`
clusterkit_test(scenario_test LABEL scenario
  SOURCES
    commands_host.cc
    commands_lies.cc
    commands_topology.cc
    commands_watch.cc
    conditions.cc
    runner.cc
    scenario_test.cc
    script.cc
    world.cc
  LINK sim_support clusterkit::sim)
target_compile_definitions(scenario_test PRIVATE
  CLUSTERKIT_SCENARIO_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
