// TLS for a program without a configuration of its own, by two variables of the environment.
//
//   const auto tls = clusterkit::tls::FromEnvironment();
//   if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
//   options.security = tls->nodes.get();
//   options.client_security = tls->clients.get();
//
// docs/security.md tells how to make the two files.

#ifndef CLUSTERKIT_TLS_ENVIRONMENT_H_
#define CLUSTERKIT_TLS_ENVIRONMENT_H_

#include <memory>

#include "absl/status/statusor.h"
#include "clusterkit/tls/tls.h"

namespace clusterkit::tls {

// Each is null if its variable is not set. Both must outlive the server or client that uses them.
struct Security {
  std::unique_ptr<Channels> nodes;    // By CLUSTER_PEM, which clusterkit-ctl reads too.
  std::unique_ptr<Channels> clients;  // By CLIENT_PEM.
};

// Each variable names one file with a certificate, its key, and the certificates that are trusted.
// Returns the errors of Channels::Load behind the name of the variable. InvalidArgument also if a
// variable is empty, or if the clients' file would make its holders operators. Warns on stderr if
// only the nodes have TLS. No other thread may change the environment meanwhile.
absl::StatusOr<Security> FromEnvironment();

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_TLS_ENVIRONMENT_H_
