// ApiClient calls the API server of Kubernetes as the service account of this pod.

#ifndef CLUSTERKIT_ADAPTERS_KUBERNETES_API_CLIENT_H_
#define CLUSTERKIT_ADAPTERS_KUBERNETES_API_CLIENT_H_

#include <map>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/status/statusor.h"

namespace clusterkit::kubernetes {

// Returns the text at this JSON pointer, or the empty text if there is none.
std::string TextAt(const nlohmann::json& object, const char* pointer);

// Thread-safe. A call fails when the server is silent for a few seconds. Its errors are NotFound,
// PermissionDenied, Unauthenticated, Aborted for a conflict of versions, and else Unavailable.
class ApiClient {
 public:
  // FailedPrecondition: this process runs in no pod, or the folder has no token of a pod.
  static absl::StatusOr<ApiClient> InThisPod(const std::string& account_directory);

  const std::string& pod_uid() const { return pod_uid_; }

  // `resource` is a path within the pod's namespace, such as "configmaps/NAME".
  absl::StatusOr<nlohmann::json> Get(const std::string& resource) const;
  // The items have only their metadata.
  absl::StatusOr<nlohmann::json> List(const std::string& resource,
                                      const std::multimap<std::string, std::string>& query) const;
  absl::StatusOr<nlohmann::json> MergePatch(const std::string& resource,
                                            const nlohmann::json& patch) const;

 private:
  template <typename Request>
  absl::StatusOr<nlohmann::json> Call(Request request) const;

  std::string directory_, host_;
  int port_ = 0;
  std::string path_of_namespace_, pod_uid_;
};

}  // namespace clusterkit::kubernetes

#endif  // CLUSTERKIT_ADAPTERS_KUBERNETES_API_CLIENT_H_
