// Frames that redis-server 7.0 sent, as hexadecimal text.

#ifndef CLUSTERKIT_TESTS_ADAPTERS_REDIS_RECORDED_H_
#define CLUSTERKIT_TESTS_ADAPTERS_REDIS_RECORDED_H_

#include <fstream>
#include <string>

namespace clusterkit::redis {

inline std::string Recorded(const std::string& name) {
  std::ifstream file(std::string(REDIS_FRAMES) + "/" + name + ".hex");
  std::string bytes;
  char high = 0, low = 0;
  while (file >> high >> low) {
    bytes += static_cast<char>(std::stoi(std::string{high, low}, nullptr, 16));
  }
  return bytes;
}

}  // namespace clusterkit::redis

#endif  // CLUSTERKIT_TESTS_ADAPTERS_REDIS_RECORDED_H_
