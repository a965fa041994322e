#include "sim/pods/config_checker.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit::sim {
namespace {

uint64_t ClusterOf(const Pod& pod) {
  const std::shared_ptr<const metadata::Hosting> metadata = pod.Metadata();
  return metadata == nullptr ? 0 : metadata->version->cluster;
}

}  // namespace

std::function<void(uint64_t, std::string_view)> ConfigChecker::HandlerOf(const Pod& pod) {
  heard_[&pod] = {};
  return [this, &pod](uint64_t version, std::string_view value) {
    world_.Trace(pod.name, absl::StrCat("hears version ", version, " of the configuration"));
    Heard& heard = heard_.at(&pod);
    if (version <= heard.version)
      world_.Break("config-agrees", absl::StrCat(pod.name, " goes back to version ", version));
    if (!std::ranges::contains(requests_, value, &Request::value))
      world_.Break("config-agrees", pod.name + " hears a value that its application never set");
    heard = {version, std::string(value)};
  };
}

void ConfigChecker::Change(Pod& pod, bool conditional) {
  // A value may have any bytes, although the arbiter's has not.
  std::string value = absl::StrCat(pod.name, " ", requests_.size(), "\n");
  for (uint64_t left = world_.rng().Below(300); left > 0; --left)
    value.push_back(static_cast<char>(world_.rng().Below(256)));
  const auto base = conditional ? std::optional(heard_.at(&pod).version) : std::nullopt;
  Set(pod, std::move(value), base, nullptr).IgnoreError();
}

absl::Status ConfigChecker::Set(Pod& pod, std::string value, std::optional<uint64_t> base,
                                std::function<void(const absl::StatusOr<uint64_t>&)> done) {
  const size_t index = requests_.size();
  requests_.push_back({value, world_.now()});
  return pod.machine->node()->SetConfig(
      std::move(value), base,
      [this, &pod, index, base, done = std::move(done)](const absl::StatusOr<uint64_t>& version) {
        if (version.ok()) OnAcknowledged(pod, requests_[index], *version, base);
        if (done) done(version);
      });
}

void ConfigChecker::OnAcknowledged(Pod& pod, Request& request, uint64_t version,
                                   std::optional<uint64_t> base) {
  world_.Trace(pod.name, absl::StrCat("has set version ", version, " of the configuration"));
  ++world_.result().writes.acknowledged;
  if (base && version != *base + 1)
    world_.Break("config-agrees", absl::StrCat("version ", version, " was to follow ", *base));
  const uint64_t cluster = ClusterOf(pod);
  for (const Request& other : requests_) {
    if (other.version == version && (world_.setup().arbiter || other.cluster == cluster))
      world_.Break("config-is-kept", absl::StrCat("version ", version, " is acknowledged twice"));
  }
  request.acknowledged = world_.now();
  request.version = version;
  request.cluster = cluster;
}

void ConfigChecker::OnRestore() {
  for (Request& request : requests_) request.cluster = 0;
}

std::string ConfigChecker::WhyUnsettled(const std::vector<Pod*>& pods) const {
  for (const Pod* pod : pods) {
    const std::shared_ptr<const VersionedConfig> config = pod->Member().Config();
    if (heard_.at(pod) != Heard{config->version, config->value})
      return pod->name + " returns another configuration than it has heard";
    if (heard_.at(pod) != heard_.at(pods.front()))
      return absl::StrCat(pod->name, " and ", pods.front()->name, " have two configurations");
  }
  return "";
}

// Without an arbiter, only the generation that has acknowledged a change is sure to keep it.
void ConfigChecker::CheckKept() {
  if (world_.Living(app_).empty()) return;
  Pod& pod = *world_.Living(app_).front();
  const Heard& heard = heard_.at(&pod);
  // A user's test may set one value several times.
  const auto last =
      std::ranges::find(requests_.rbegin(), requests_.rend(), heard.value, &Request::value);
  const uint64_t cluster = ClusterOf(pod);
  for (const Request& request : requests_) {
    if (request.version == 0 || (!world_.setup().arbiter && request.cluster != cluster)) continue;
    const bool overwritten = last != requests_.rend() && last->acknowledged >= request.began &&
                             heard.version > request.version;
    if (overwritten || (heard.value == request.value && heard.version >= request.version)) continue;
    world_.Break("config-is-kept", absl::StrCat("the acknowledged version ", request.version,
                                                " is lost: the pods have version ", heard.version));
  }
}

}  // namespace clusterkit::sim
