if(TARGET clusterkit::rocksdb)
  add_executable(session_store main.cc)
  target_link_libraries(session_store
    PRIVATE clusterkit::client clusterkit::rocksdb clusterkit::server clusterkit::tls)
  clusterkit_warnings(session_store)
endif()
