# Watching real servers: their bytes here, themselves in tests/examples.
clusterkit_test(redis_unit_test LABEL unit
  SOURCES announced_test.cc bus_dialect_test.cc packet_test.cc
  LINK clusterkit::redis clusterkit::wire)
target_compile_definitions(redis_unit_test PRIVATE
  REDIS_FRAMES="${CMAKE_CURRENT_SOURCE_DIR}/frames")

clusterkit_test(redis_sim_test LABEL sim
  SOURCES sim_test.cc
  LINK clusterkit::redis clusterkit::sim)
clusterkit_slow_tests(redis_sim_test)
