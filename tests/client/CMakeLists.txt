# Clients of a service: framed connections, the core without I/O, and the whole with sockets.
clusterkit_test(framed_test LABEL contract
  SOURCES framed_test.cc
  LINK clusterkit::server clusterkit::client clusterkit::tls clusterkit::uv OpenSSL::Crypto)
