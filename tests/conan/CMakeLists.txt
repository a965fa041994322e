cmake_minimum_required(VERSION 4.4)
project(app LANGUAGES CXX)

find_package(clusterkit 0.5 REQUIRED COMPONENTS server tls)

add_executable(app main.cc)
target_link_libraries(app PRIVATE clusterkit::server clusterkit::tls)

# docs/packages.md shows the lines above. The package must have the other components too.
find_package(clusterkit REQUIRED COMPONENTS client redis sim)
if(WITH_ROCKSDB)
  find_package(clusterkit REQUIRED COMPONENTS rocksdb)
  target_link_libraries(app PRIVATE clusterkit::rocksdb)
endif()
