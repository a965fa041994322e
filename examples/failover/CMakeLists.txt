# A primary and its replicas on a bare Node.
add_executable(failover failover.cc)
target_link_libraries(failover PRIVATE clusterkit::clusterkit)
clusterkit_warnings(failover)
