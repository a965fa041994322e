// Prints what happens in a cluster of redis-server or valkey-server, the moment that it happens:
//   topology_watch 127.0.0.1:7000
#include <unistd.h>

#include <iostream>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/time/clock.h"
#include "clusterkit/describe.h"
#include "clusterkit/redis/watcher.h"

using clusterkit::ClusterView;
using clusterkit::Endpoint;
using clusterkit::NodeId;

// A reader knows servers by their addresses.
std::string Address(const ClusterView& view, const NodeId& id) {
  const clusterkit::NodeView* node = view.Find(id);
  if (node == nullptr || node->client.port == 0) return clusterkit::ShortName(id);
  return clusterkit::Describe(node->client);
}

int main(int argc, char** argv) {
  constexpr char kUsage[] = "usage: topology_watch HOST:PORT...\n";
  const std::string first_word = argc > 1 ? argv[1] : "";
  if (first_word == "--help" || first_word == "-h") return std::cout << kUsage, 0;
  clusterkit::redis::WatcherOptions options;
  for (int i = 1; i < argc; ++i) {
    const std::string server = argv[i];
    const size_t colon = server.rfind(':');
    int port = 0;
    if (colon == std::string::npos || !absl::SimpleAtoi(server.substr(colon + 1), &port) ||
        port < 1 || port > 65535) {
      return std::cerr << server << " is not HOST:PORT\n" << kUsage, 2;
    }
    std::string host = server.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    options.servers.push_back(Endpoint{host, static_cast<uint16_t>(port)});
  }
  const auto print = [](const clusterkit::Event& event, const ClusterView& view) {
    std::cout << absl::FormatTime("%H:%M:%E3S  ", absl::Now(), absl::LocalTimeZone())
              << clusterkit::Describe(event, [&](const NodeId& id) { return Address(view, id); })
              << std::endl;
  };
  const auto watcher = clusterkit::redis::Watcher::Start(options, print);
  if (!watcher.ok()) return std::cerr << watcher.status() << "\n", 1;
  pause();  // Until it is killed. The watcher leaves no trace.
}
