// An arbiter that keeps a group's value in a ConfigMap, so that a group on Kubernetes needs no
// database. The group outlasts 15 minutes without the API server.
//
//   const auto arbiter = clusterkit::kubernetes::MakeArbiter({.config_map = "rooms-arbiter"});
//   if (!arbiter.ok()) return std::cerr << arbiter.status() << "\n", 1;
//   options->arbiter = *arbiter;
//
// Link clusterkit::kubernetes. The ConfigMap must exist in the pod's namespace, and begins empty.
// The pod's service account needs `get` and `patch` on it, and `list` on the namespace's pods.
// examples/deploy/group has these objects, and docs/deploying_a_group.md explains them.

#ifndef CLUSTERKIT_KUBERNETES_ARBITER_H_
#define CLUSTERKIT_KUBERNETES_ARBITER_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "clusterkit/arbiter.h"

namespace clusterkit::kubernetes {

struct ArbiterOptions {
  // The name of the ConfigMap. Each group needs one of its own.
  std::string config_map = {};
  // The folder with the files `token` and `ca.crt`. Each call reads them anew, because they rotate.
  std::string account_directory = "/var/run/secrets/kubernetes.io/serviceaccount";
};

// Returns the arbiter for one member, and does not connect yet. The API server's address comes from
// KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT, and the namespace and the pod come from the
// token. No other thread may change the environment during the call.
//
// InvalidArgument: `config_map` is no name of an object. FailedPrecondition: the process runs in no
// pod, or the pod has no token of its own. The member logs the errors of later calls.
absl::StatusOr<std::shared_ptr<Arbiter>> MakeArbiter(const ArbiterOptions& options);

}  // namespace clusterkit::kubernetes

#endif  // CLUSTERKIT_KUBERNETES_ARBITER_H_
