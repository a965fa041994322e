# Secure channels, by OpenSSL.
clusterkit_library(tls
  SOURCES
    context.cc
    environment.cc
    errors.cc
    pem_blocks.cc
    pem_file.cc
    tls.cc
  PUBLIC clusterkit_core
  PRIVATE OpenSSL::SSL)
