# Finds one arbiter's component by itself, and links all of it, so that each symbol is looked for.
cmake_minimum_required(VERSION 4.4)
project(clusterkit_arbiter_consumer LANGUAGES CXX)

find_package(clusterkit 0.5 REQUIRED COMPONENTS ${ARBITER})
add_executable(program ../empty.cc)
target_link_libraries(program PRIVATE $<LINK_LIBRARY:WHOLE_ARCHIVE,clusterkit::${ARBITER}>)
