# The smallest node there is.
add_executable(hello_cluster hello_cluster.cc)
target_link_libraries(hello_cluster PRIVATE clusterkit::clusterkit)
clusterkit_warnings(hello_cluster)
