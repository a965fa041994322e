// The smallest member of a group: smallest_worker 7001 --seeds=7001,7002,7003

#include <iostream>

#include "clusterkit/server/group.h"

int main(int argc, char** argv) {
  const auto server = clusterkit::ServerOptions::FromCommandLine(argc, argv);
  if (!server.ok()) {
    std::cerr << server.status().message() << "\n";
    return 2;
  }
  clusterkit::Group::Options options{*server};
  options.grants.gained = [](const clusterkit::Grant& grant) {
    std::cout << "gained " << grant.slots.Count() << " slots, token " << grant.token << std::endl;
  };
  options.grants.lost = [](const clusterkit::Grant& grant) {
    std::cout << "lost " << grant.slots.Count() << " slots, token " << grant.token << std::endl;
  };
  const auto group = clusterkit::Group::Start(options);
  if (group.ok()) return (*group)->Wait();
  std::cerr << group.status().message() << "\n";
  return 1;
}
