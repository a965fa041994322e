// Counters that survive the loss of any node: INCR key, GET key.

#include <iostream>

#include "clusterkit/server/server.h"
#include "clusterkit/slot.h"
#include "sharded_counter/counters.h"

int main(int argc, char** argv) {
  const auto options = clusterkit::ServerOptions::FromCommandLine(argc, argv);
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  Counters counters;
  auto server = clusterkit::Server::Start(*options, &counters);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;

  clusterkit::Service& service = (*server)->service();
  (*server)->OnRequest([&](std::string_view line, clusterkit::Service::Done reply) {
    const std::string key(line.substr(line.find(' ') + 1));
    const clusterkit::SlotId slot = clusterkit::SlotForKey(key);
    if (line.starts_with("INCR ")) {
      service.Write(slot, key, clusterkit::Safety::kSafe, std::move(reply));
    } else {
      service.Read(slot, key, clusterkit::Safety::kSafe, std::move(reply));
    }
  });
  return (*server)->Run();
}
