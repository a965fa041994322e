if(TARGET clusterkit_top_lib)
  clusterkit_test(clusterkit_top_test LABEL examples
    SOURCES layout_test.cc parse_test.cc ui_test.cc
    LINK clusterkit_top_lib)
endif()
