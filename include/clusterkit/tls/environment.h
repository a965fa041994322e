// Sets up TLS from two environment variables, for a program that has no configuration of its own.
// CLUSTER_PEM secures the connections among nodes, and CLIENT_PEM secures those of clients.
//
//   const auto tls = clusterkit::tls::FromEnvironment();
//   if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
//   options.security = tls->nodes.get();
//   options.client_security = tls->clients.get();
//
// Link clusterkit::tls. docs/security.md shows how to make the two files.

#ifndef CLUSTERKIT_TLS_ENVIRONMENT_H_
#define CLUSTERKIT_TLS_ENVIRONMENT_H_

#include <memory>

#include "absl/status/statusor.h"
#include "clusterkit/tls/tls.h"

namespace clusterkit::tls {

// The result of FromEnvironment(). A pointer is null if its variable is not set. Keep this object
// alive for as long as a server or client uses one of the pointers.
struct Security {
  std::unique_ptr<Channels> nodes;    // From CLUSTER_PEM, which clusterkit-ctl reads too.
  std::unique_ptr<Channels> clients;  // From CLIENT_PEM.
};

// Loads the files that the two variables name. Each file holds a certificate, its private key, and
// the certificates to trust. No other thread may change the environment during the call.
//
// Returns the errors of Channels::Load, prefixed with the name of the variable. Also returns
// InvalidArgument if a variable is set but empty, or if the nodes' file trusts the clients'
// certificate, because every client would then have the rights of an operator.
absl::StatusOr<Security> FromEnvironment();

}  // namespace clusterkit::tls

#endif  // CLUSTERKIT_TLS_ENVIRONMENT_H_
