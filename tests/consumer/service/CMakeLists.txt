# debs.sh copies examples/sharded_counter into this project.
cmake_minimum_required(VERSION 4.4)
project(clusterkit_service_consumer LANGUAGES CXX)

find_package(clusterkit 0.4 REQUIRED COMPONENTS server tls)
add_executable(service sharded_counter/main.cc)
target_include_directories(service PRIVATE .)
target_link_libraries(service PRIVATE clusterkit::server clusterkit::tls)
