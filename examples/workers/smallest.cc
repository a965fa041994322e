// The smallest member of a group: smallest_worker 7001 --seeds=7001,7002,7003

#include <iostream>

#include "clusterkit/server/group.h"
#include "clusterkit/tls/environment.h"

int main(int argc, char** argv) {
  auto options = clusterkit::Group::Options::FromCommandLine(argc, argv);
  if (!options.ok()) {
    const bool help = absl::IsCancelled(options.status());
    (help ? std::cout : std::cerr) << options.status().message() << "\n";
    return help ? 0 : 2;
  }
  options->grants.gained = [](const clusterkit::Grant& grant) {
    std::cout << "gained " << grant.slots.Count() << " slots, token " << grant.token << std::endl;
  };
  options->grants.lost = [](const clusterkit::Grant& grant) {
    std::cout << "lost " << grant.slots.Count() << " slots, token " << grant.token << std::endl;
  };
  const auto tls = clusterkit::tls::FromEnvironment();  // By CLUSTER_PEM and CLIENT_PEM.
  if (!tls.ok()) {
    std::cerr << tls.status().message() << "\n";
    return 1;
  }
  options->server.security = tls->nodes.get();
  options->server.client_security = tls->clients.get();
  const auto group = clusterkit::Group::Start(*options);
  if (group.ok()) return (*group)->Wait();
  std::cerr << group.status().message() << "\n";
  return 1;
}
