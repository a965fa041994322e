# The simulator itself, the protocol under random faults, and the checkers that watch it.
add_library(sim_support STATIC mass_failure_run.cc)
target_include_directories(sim_support PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(sim_support PUBLIC clusterkit::sim absl::str_format)
clusterkit_warnings(sim_support)

clusterkit_test(sim_unit_test LABEL unit
  SOURCES bulletin_checker_test.cc checkers_test.cc copies_checkers_test.cc disk_test.cc
    history_test.cc machine_on_disk_test.cc network_test.cc safe_writes_kept_test.cc
    scheduler_test.cc script_test.cc sleeps_test.cc
  LINK sim_support clusterkit::sim)

clusterkit_test(sim_contract_test LABEL contract
  SOURCES contract_test.cc
  LINK contract_suites clusterkit::sim)

clusterkit_test(sim_test LABEL sim
  SOURCES campaign_test.cc cluster_test.cc excuses_test.cc failover_warning_test.cc handover_test.cc
    mass_failure_test.cc metadata_test.cc observability_test.cc pods_test.cc servers_test.cc
    slot_steps_test.cc sparse_test.cc switch_test.cc visits_test.cc voter_swap_test.cc
  LINK sim_support clusterkit::sim)

clusterkit_test(sim_group_test LABEL sim
  SOURCES group_test.cc ../group/state_test.cc
  LINK clusterkit::sim)

clusterkit_slow_tests(sim_test)
clusterkit_long_tests(sim_test)

# Scripts that once broke a rule of the campaign.
file(GLOB found CONFIGURE_DEPENDS found/*.txt groups/*.txt pods/*.txt record/*.txt servers/*.txt)
foreach(script ${found})
  cmake_path(GET script STEM name)
  # A change of timing can make a script miss its event, and it would then pass for no reason.
  file(STRINGS ${script} event REGEX "^# Reaches: ")
  string(REPLACE "# Reaches: " "" event "${event}")
  if(event STREQUAL "")
    message(FATAL_ERROR "${script} needs a line \"# Reaches: \" with words of its trace")
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${script})
  add_test(NAME found_${name} COMMAND clusterkit-sim --replay ${script} --reaches ${event} --jobs 1)
  set_tests_properties(found_${name} PROPERTIES LABELS sim TIMEOUT 300 ${has_a_core})
endforeach()

# A fixed band of seeds, about two minutes of one core. Too few to judge whether they exercise
# enough: scripts/nightly.sh does, with others.
# Instrumented builds run the smaller band of sim_test.
if(NOT CLUSTERKIT_SANITIZE)
  foreach(seeds 0-124 125-249)
    add_test(NAME campaign_${seeds}
      COMMAND clusterkit-sim --seeds ${seeds} --no-coverage --jobs 1
        --out ${PROJECT_BINARY_DIR}/campaign)
    set_tests_properties(campaign_${seeds} PROPERTIES LABELS sim TIMEOUT 900 ${has_a_core})
    clusterkit_slow_tests(campaign_${seeds})
    clusterkit_long_tests(campaign_${seeds})
  endforeach()
  add_test(NAME campaign_sparse
    COMMAND clusterkit-sim --seeds 0-19 --safe-writes --sparse --no-large --no-coverage --jobs 1
      --out ${PROJECT_BINARY_DIR}/campaign)
  set_tests_properties(campaign_sparse PROPERTIES LABELS sim TIMEOUT 900 ${has_a_core})
  clusterkit_slow_tests(campaign_sparse)
  add_test(NAME campaign_servers
    COMMAND clusterkit-sim --servers --seeds 0-119 --jobs 1 --out ${PROJECT_BINARY_DIR}/campaign)
  add_test(NAME campaign_groups
    COMMAND clusterkit-sim --groups --seeds 0-299 --jobs 1 --out ${PROJECT_BINARY_DIR}/campaign)
  add_test(NAME campaign_pods
    COMMAND clusterkit-sim --pods --seeds 0-29 --jobs 1 --out ${PROJECT_BINARY_DIR}/campaign)
  set_tests_properties(campaign_servers campaign_groups campaign_pods PROPERTIES
    LABELS sim TIMEOUT 900 ${has_a_core})
  clusterkit_slow_tests(campaign_servers campaign_groups)
  clusterkit_long_tests(campaign_servers)
endif()

if(TARGET quota_simulated_test)
  set(quota_campaign quota_simulated_test --seeds 0-9 --out ${PROJECT_BINARY_DIR}/campaign/quota)
  add_test(NAME example_quota_story COMMAND quota_simulated_test)
  add_test(NAME example_quota_campaign COMMAND ${quota_campaign})
  add_test(NAME example_quota_campaign_finds_a_lost_write COMMAND ${quota_campaign} --no-minimise)
  set_tests_properties(example_quota_story example_quota_campaign
    example_quota_campaign_finds_a_lost_write PROPERTIES LABELS examples TIMEOUT 300 ${has_a_core})
  set_tests_properties(example_quota_campaign_finds_a_lost_write PROPERTIES
    ENVIRONMENT NO_FENCE_ON_LOAD=1 PASS_REGULAR_EXPRESSION "your-test: the ledger has")
endif()

add_test(NAME campaign_out COMMAND clusterkit-sim --seeds 0 --out /dev/null/campaign)
set_tests_properties(campaign_out PROPERTIES LABELS sim TIMEOUT 60
  PASS_REGULAR_EXPRESSION "--out: cannot write to /dev/null/campaign: Not a directory")
