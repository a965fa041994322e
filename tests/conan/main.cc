// Starts a group of one member, and succeeds when that member owns a key.

#include <iostream>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "clusterkit/server/group.h"
#include "clusterkit/tls/environment.h"

int main(int argc, char** argv) {
  auto options = clusterkit::Group::Options::FromCommandLine(argc, argv);
  const auto tls = clusterkit::tls::FromEnvironment();
  if (!options.ok() || !tls.ok()) {
    std::cerr << (options.ok() ? tls.status() : options.status()) << "\n";
    return 2;
  }
  options->server.security = tls->nodes.get();
  const auto group = clusterkit::Group::Start(*options);
  if (!group.ok()) {
    std::cerr << group.status() << "\n";
    return 1;
  }
  const absl::Time deadline = absl::Now() + absl::Minutes(1);
  while (!(*group)->TokenFor("a key")) {
    if (absl::Now() > deadline) {
      std::cerr << "the member did not gain the key within a minute\n";
      return 1;
    }
    absl::SleepFor(absl::Milliseconds(50));
  }
  std::cout << "the member owns the key\n";
  (*group)->Stop();
  return (*group)->Wait();
}
