# A sharded, replicated service of its own in some forty lines.
add_executable(sharded_counter counters.h main.cc)
# Headers are included as "sharded_counter/<name>.h".
target_include_directories(sharded_counter PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/..)
target_link_libraries(sharded_counter PRIVATE clusterkit::server clusterkit::tls)
clusterkit_warnings(sharded_counter)
