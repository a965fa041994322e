// The one file with which both ends of a gRPC connection prove who they are.

#ifndef CLUSTERKIT_EXAMPLES_GRPC_SERVICE_CLIENT_PEM_H_
#define CLUSTERKIT_EXAMPLES_GRPC_SERVICE_CLIENT_PEM_H_

#include <cstdlib>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>

// The text of the file that CLIENT_PEM names, which is empty if it cannot be read. No value: the
// variable is not set.
inline std::optional<std::string> ReadClientPem() {
  const char* path = std::getenv("CLIENT_PEM");
  if (path == nullptr) return std::nullopt;
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

#endif  // CLUSTERKIT_EXAMPLES_GRPC_SERVICE_CLIENT_PEM_H_
