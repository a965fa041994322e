// The changes of one application's configuration, and what its pods hear of them.

#ifndef CLUSTERKIT_SIM_PODS_CONFIG_CHECKER_H_
#define CLUSTERKIT_SIM_PODS_CONFIG_CHECKER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/pods/world.h"

namespace clusterkit::sim {

// Checks `config-agrees` and `config-is-kept`.
class ConfigChecker {
 public:
  ConfigChecker(PodWorld& world, int app) : world_(world), app_(app) {}

  // For the next process of this pod.
  std::function<void(uint64_t, std::string_view)> HandlerOf(const Pod& pod);
  // REQUIRES: the pod is awake. `conditional`: only from the version that it has heard last.
  void Change(Pod& pod, bool conditional);
  // As Node::SetConfig. `done` may be null.
  absl::Status Set(Pod& pod, std::string value, std::optional<uint64_t> base,
                   std::function<void(const absl::StatusOr<uint64_t>&)> done);
  // Disks have gone back in time, and without an arbiter the configuration goes with them.
  void OnRestore();
  // Empty: these running pods have all heard the same, and GroupHandle::Config() returns that.
  std::string WhyUnsettled(const std::vector<Pod*>& pods) const;
  // Call it when they have.
  void CheckKept();

 private:
  struct Heard {
    uint64_t version = 0;
    std::string value;
    friend bool operator==(const Heard&, const Heard&) = default;
  };
  struct Request {
    std::string value;
    Instant began;
    Instant acknowledged = Instant::InfiniteFuture();
    uint64_t version = 0;
    uint64_t cluster = 0;  // That has acknowledged it. Zero: none, or its disks were restored.
  };

  void OnAcknowledged(Pod& pod, Request& request, uint64_t version, std::optional<uint64_t> base);

  PodWorld& world_;
  const int app_;
  std::map<const Pod*, Heard> heard_;
  std::vector<Request> requests_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_PODS_CONFIG_CHECKER_H_
