// Counters that survive the loss of any node: INCR key, GET key.
// CLUSTER_PEM and CLIENT_PEM name files for TLS: see docs/security.md.

#include <iostream>

#include "clusterkit/server/server.h"
#include "clusterkit/slot.h"
#include "clusterkit/tls/environment.h"
#include "sharded_counter/counters.h"

int main(int argc, char** argv) {
  auto options = clusterkit::ServerOptions::FromCommandLine(argc, argv);
  if (absl::IsCancelled(options.status())) {  // By --help.
    return std::cout << options.status().message() << "\n", 0;
  }
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  const auto tls = clusterkit::tls::FromEnvironment();
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  options->security = tls->nodes.get();
  options->client_security = tls->clients.get();
  options->serve_clients = true;
  clusterkit::InMemory<Counters> counters;
  auto server = clusterkit::Server::Start(*options, counters);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;

  clusterkit::Service& service = (*server)->service();
  (*server)->OnRequest([&](std::string_view line, clusterkit::Service::Done reply) {
    const std::string key(line.substr(line.find(' ') + 1));
    const clusterkit::SlotId slot = clusterkit::SlotForKey(key);
    const bool one_key = !key.empty() && key.find(' ') == std::string::npos;
    if (one_key && line.starts_with("INCR ")) {
      service.Write(slot, key, clusterkit::Safety::kSafe, std::move(reply));
    } else if (one_key && line.starts_with("GET ")) {
      service.Read(slot, key, clusterkit::Safety::kSafe, std::move(reply));
    } else if (line == "SHARDS") {
      reply({clusterkit::Outcome::Kind::kDone, service.DescribeShards(), {}});
    } else {
      reply({clusterkit::Outcome::Kind::kRefused, "say INCR key or GET key", {}});
    }
  });
  return (*server)->Run();
}
