#include "clusterkit/kubernetes/arbiter.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/kubernetes/api_client.h"
#include "base/status_macros.h"

namespace clusterkit::kubernetes {
namespace {

// No request names a resourceVersion to read from, so each sees all writes that came before it.
class ConfigMapArbiter final : public Arbiter {
 public:
  ConfigMapArbiter(ApiClient api, std::string name)
      : api_(std::move(api)), name_(std::move(name)) {}

  absl::StatusOr<std::string> Read() override;
  absl::StatusOr<bool> CompareAndSet(std::string_view expected, std::string_view desired) override;
  std::string OwnPod() const override { return api_.pod_uid(); }
  absl::StatusOr<std::vector<std::string>> ListPods() override;

 private:
  absl::Status Remember(const absl::StatusOr<nlohmann::json>& config_map);
  absl::Status WithRemedy(const absl::Status& error) const;

  const ApiClient api_;
  const std::string name_;
  std::string value_, version_;  // As they were last seen. The version is empty before that.
};

absl::Status ConfigMapArbiter::WithRemedy(const absl::Status& error) const {
  std::string remedy;
  if (absl::IsNotFound(error)) remedy = ": create it without data";
  if (absl::IsPermissionDenied(error)) {
    remedy = absl::StrCat(": give the service account a Role with get and patch on the ConfigMap ",
                          name_, ", and list on pods");
  }
  return {error.code(), absl::StrCat(error.message(), remedy)};
}

absl::Status ConfigMapArbiter::Remember(const absl::StatusOr<nlohmann::json>& config_map) {
  if (!config_map.ok()) return WithRemedy(config_map.status());
  value_ = TextAt(*config_map, "/data/clusterkit");
  version_ = TextAt(*config_map, "/metadata/resourceVersion");
  // A patch without a version would be unconditional.
  if (version_.empty()) return absl::UnavailableError("Kubernetes: the answer is no ConfigMap");
  return absl::OkStatus();
}

absl::StatusOr<std::string> ConfigMapArbiter::Read() {
  // Otherwise the lack of this right would show only on the day when all pods are lost.
  if (version_.empty()) {
    const absl::Status listed = api_.List("pods", {{"limit", "1"}}).status();
    if (!listed.ok()) return WithRemedy(listed);
  }
  CLUSTERKIT_RETURN_IF_ERROR(Remember(api_.Get("configmaps/" + name_)));
  return value_;
}

absl::StatusOr<bool> ConfigMapArbiter::CompareAndSet(std::string_view expected,
                                                     std::string_view desired) {
  if (version_.empty() || value_ != expected) CLUSTERKIT_RETURN_IF_ERROR(Read().status());
  if (value_ != expected) return false;
  absl::Status patched = Remember(api_.MergePatch(
      "configmaps/" + name_,
      {{"metadata", {{"resourceVersion", version_}}}, {"data", {{"clusterkit", desired}}}}));
  if (absl::IsAborted(patched)) return false;
  if (!patched.ok()) return patched;
  return true;
}

// A pod that is being deleted still counts, because its machine may only be cut off.
absl::StatusOr<std::vector<std::string>> ConfigMapArbiter::ListPods() {
  std::vector<std::string> uids;
  std::string next_page;
  do {
    const absl::StatusOr<nlohmann::json> page =
        api_.List("pods", {{"fieldSelector", "status.phase!=Succeeded,status.phase!=Failed"},
                           {"limit", "500"},
                           {"continue", next_page}});
    if (!page.ok()) return WithRemedy(page.status());
    for (const nlohmann::json& pod : page->value("items", nlohmann::json()))
      uids.push_back(TextAt(pod, "/metadata/uid"));
    next_page = TextAt(*page, "/metadata/continue");
  } while (!next_page.empty());
  if (std::ranges::contains(uids, api_.pod_uid())) return uids;
  return absl::FailedPreconditionError("Kubernetes: this pod has been deleted, and should end");
}

}  // namespace

absl::StatusOr<std::shared_ptr<Arbiter>> MakeArbiter(const ArbiterOptions& options) {
  const std::string& name = options.config_map;
  if (name.empty() || name.front() == '.' ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") != std::string::npos) {
    return absl::InvalidArgumentError(
        "Kubernetes: the name of the arbiter's ConfigMap must consist of lower-case letters, "
        "digits, hyphens and dots");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(ApiClient api, ApiClient::InThisPod(options.account_directory));
  return std::make_shared<ConfigMapArbiter>(std::move(api), name);
}

}  // namespace clusterkit::kubernetes
