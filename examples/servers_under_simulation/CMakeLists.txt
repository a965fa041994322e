# The service of ../sharded_counter in the campaign of servers.
add_executable(servers_under_simulation main.cc)
target_include_directories(servers_under_simulation PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_link_libraries(servers_under_simulation PRIVATE clusterkit::sim)
clusterkit_warnings(servers_under_simulation)
