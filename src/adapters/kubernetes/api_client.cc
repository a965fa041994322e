#include "adapters/kubernetes/api_client.h"

#include <httplib.h>

#include <chrono>
#include <cstdlib>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "adapters/file/files.h"
#include "base/status_macros.h"

namespace clusterkit::kubernetes {
namespace {

using nlohmann::json;

constexpr std::chrono::seconds kLongestSilence{2};

absl::StatusOr<std::string> ReadToken(const std::string& directory) {
  constexpr size_t kMostBytes = 64 << 10;
  absl::StatusOr<std::string> token = file::ReadFile(directory + "/token", kMostBytes);
  if (token.ok()) return std::string(absl::StripAsciiWhitespace(*token));
  return absl::FailedPreconditionError(
      absl::StrCat("Kubernetes: ", token.status().message(),
                   ": give the pod a service account, with automountServiceAccountToken: true"));
}

// The API server checks the signature. This side only needs to know whose token it is.
json ClaimsOf(const std::string& token) {
  const std::vector<std::string> parts = absl::StrSplit(token, '.');
  std::string claims;
  if (parts.size() != 3 || !absl::WebSafeBase64Unescape(parts[1], &claims)) return {};
  return json::parse(claims, nullptr, /*allow_exceptions=*/false);
}

absl::StatusOr<json> Interpret(const httplib::Response& response) {
  json body = json::parse(response.body, nullptr, /*allow_exceptions=*/false);
  if (response.status == 200 && body.is_object()) return body;
  const std::string message = TextAt(body, "/message");
  const std::string said = absl::StrCat("Kubernetes: ", message);
  switch (response.status) {
    case 401:
      return absl::UnauthenticatedError(
          "Kubernetes: the API server refuses the pod's token: the pod or its service account was "
          "deleted, or the token has expired because it is mounted with subPath");
    case 403:
      return absl::PermissionDeniedError(said);
    case 404:
      return absl::NotFoundError(said);
    case 409:
      return absl::AbortedError(said);
    default:
      return absl::UnavailableError(
          absl::StrCat("Kubernetes: the API server answers ", response.status, " ", message));
  }
}

}  // namespace

std::string TextAt(const json& object, const char* pointer) {
  const json::json_pointer place(pointer);
  if (!object.contains(place) || !object.at(place).is_string()) return "";
  return object.at(place).get<std::string>();
}

absl::StatusOr<ApiClient> ApiClient::InThisPod(const std::string& account_directory) {
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  ApiClient client;
  if (host == nullptr || port == nullptr || !absl::SimpleAtoi(port, &client.port_)) {
    return absl::FailedPreconditionError(
        "Kubernetes: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT name no API server: this "
        "arbiter works only in a pod");
  }
  client.host_ = host;
  client.directory_ = account_directory;
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::string token, ReadToken(account_directory));
  const json claims = ClaimsOf(token);
  client.path_of_namespace_ =
      absl::StrCat("/api/v1/namespaces/", TextAt(claims, "/kubernetes.io/namespace"), "/");
  client.pod_uid_ = TextAt(claims, "/kubernetes.io/pod/uid");
  if (!client.pod_uid_.empty()) return client;
  return absl::FailedPreconditionError(
      absl::StrCat("Kubernetes: the token in ", account_directory,
                   " is bound to no pod: use the token that the kubelet mounts, and no Secret"));
}

template <typename Request>
absl::StatusOr<json> ApiClient::Call(Request request) const {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::string token, ReadToken(directory_));
  const std::string authority = directory_ + "/ca.crt";
  httplib::SSLClient client(host_, port_);
  client.set_ca_cert_path(authority);
  client.enable_server_certificate_verification(true);
  client.set_bearer_token_auth(token);
  client.set_connection_timeout(kLongestSilence);
  client.set_read_timeout(kLongestSilence);
  client.set_write_timeout(kLongestSilence);
  client.set_tcp_nodelay(true);
  const httplib::Result result = request(client);
  if (result) return Interpret(*result);
  const bool distrusted = result.error() == httplib::Error::SSLLoadingCerts ||
                          result.error() == httplib::Error::SSLServerVerification;
  return absl::UnavailableError(
      distrusted ? absl::StrCat("Kubernetes: ", authority, " does not vouch for the API server")
                 : absl::StrCat("Kubernetes: the API server at ", host_, " does not answer (",
                                httplib::to_string(result.error()),
                                "): check it, and the pod's network policy for egress"));
}

absl::StatusOr<json> ApiClient::Get(const std::string& resource) const {
  return Call(
      [&](httplib::SSLClient& client) { return client.Get(path_of_namespace_ + resource); });
}

absl::StatusOr<json> ApiClient::List(const std::string& resource,
                                     const std::multimap<std::string, std::string>& query) const {
  const httplib::Headers headers = {
      {"Accept", "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"}};
  return Call([&](httplib::SSLClient& client) {
    return client.Get(path_of_namespace_ + resource, httplib::Params(query.begin(), query.end()),
                      headers);
  });
}

absl::StatusOr<json> ApiClient::MergePatch(const std::string& resource, const json& patch) const {
  return Call([&](httplib::SSLClient& client) {
    return client.Patch(path_of_namespace_ + resource, patch.dump(),
                        "application/merge-patch+json");
  });
}

}  // namespace clusterkit::kubernetes
