# The programs of the project. clusterkit-ctl and clusterkit-top are installed.
if(CLUSTERKIT_BUILD_TOOLS AND "client" IN_LIST CLUSTERKIT_COMPONENTS
   AND "server" IN_LIST CLUSTERKIT_COMPONENTS)
  add_subdirectory(ctl)
  add_subdirectory(top)
endif()

if(PROJECT_IS_TOP_LEVEL AND "sim" IN_LIST CLUSTERKIT_COMPONENTS)
  add_executable(clusterkit-sim sim/main.cc)
  target_include_directories(clusterkit-sim PRIVATE ${PROJECT_SOURCE_DIR}/src)
  target_link_libraries(clusterkit-sim PRIVATE clusterkit_sim)
  clusterkit_warnings(clusterkit-sim)
endif()
