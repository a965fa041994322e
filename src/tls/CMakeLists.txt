# Secure channels, by OpenSSL.
clusterkit_library(tls
  SOURCES
    context.cc
    environment.cc
    errors.cc
    pem_file.cc
    pem_text.cc
    tls.cc
  PUBLIC clusterkit_core
  PRIVATE OpenSSL::SSL)
