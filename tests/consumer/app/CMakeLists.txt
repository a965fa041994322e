cmake_minimum_required(VERSION 3.22)
project(clusterkit_consumer LANGUAGES CXX)

find_package(clusterkit 0.1 REQUIRED COMPONENTS sim)
add_executable(app main.cc)
target_link_libraries(app PRIVATE clusterkit::sim)

# The example hello_cluster.
find_package(clusterkit 0.1 REQUIRED COMPONENTS node wire file uv)
add_executable(hello hello.cc)
target_link_libraries(hello PRIVATE clusterkit::clusterkit)
