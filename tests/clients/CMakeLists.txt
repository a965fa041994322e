# Cluster clients of others against server processes. What npm installs stays in the build tree.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

if(TARGET kvserver AND NOT CLUSTERKIT_SANITIZE)
  foreach(client ioredis node_redis redis_py)
    add_test(NAME clients_${client}
      COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_clients.py
              Clients.test_${client})
    set_tests_properties(clients_${client} PROPERTIES LABELS process TIMEOUT 600
      ENVIRONMENT "KVSERVER=$<TARGET_FILE:kvserver>;CLIENTS_DIR=${CMAKE_BINARY_DIR}/clients")
  endforeach()
  # Half of the cluster's servers are redis-servers.
  add_test(NAME clients_mixed_ioredis
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_clients.py
            Clients.test_ioredis)
  set(mixed KVSERVER=$<TARGET_FILE:kvserver> CLIENTS_DIR=${CMAKE_BINARY_DIR}/clients
            KVSERVER_MIXED_WITH=redis-server)
  set_tests_properties(clients_mixed_ioredis PROPERTIES
    LABELS process TIMEOUT 600 ENVIRONMENT "${mixed}")
  foreach(client ioredis redis_py)
    add_test(NAME clients_tls_${client}
      COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_clients.py
              Clients.test_${client})
    set_tests_properties(clients_tls_${client} PROPERTIES LABELS process TIMEOUT 600 ENVIRONMENT
      "KVSERVER=$<TARGET_FILE:kvserver>;CLIENTS_DIR=${CMAKE_BINARY_DIR}/clients;KVSERVER_TLS=1")
  endforeach()
endif()

clusterkit_slow_tests(clients_mixed_ioredis clients_node_redis clients_tls_ioredis
                      clients_tls_redis_py)
clusterkit_long_tests(clients_ioredis clients_mixed_ioredis clients_node_redis clients_tls_ioredis)
