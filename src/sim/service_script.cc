// Which faults a run of a service gets.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/sim/service_workload.h"
#include "sim/campaign/draw_bad_days.h"

namespace clusterkit::sim {

FaultScript DrawServiceScript(uint64_t seed, bool on_disk, DrawOptions options) {
  const auto is_bad_day = [](const std::string& name) {
    return std::any_of(BadDayKinds().begin(), BadDayKinds().end(),
                       [&](const FaultKind& kind) { return kind.name == name; });
  };
  const bool bad_days = options.kinds.empty()
                            ? seed % 2 == 1
                            : std::any_of(options.kinds.begin(), options.kinds.end(), is_bad_day);
  if (on_disk && bad_days) return DrawBadDays(seed, options);
  // Missing are those that take disks away, those with which operators decide against the data, and
  // moves of slots.
  std::vector<std::string> kinds = {
      "partition", "one-way-cut", "partial-partition", "latency", "stall",    "refuse", "reset",
      "pause",     "suspend",     "slow-disk",         "clock",   "handover", "meet"};
  if (on_disk) {
    kinds.insert(kinds.end(), {"crash", "power-cut", "at-election", "failing-disk", "stop"});
  }
  if (options.kinds.empty()) options.kinds = std::move(kinds);
  options.safe_writes = true;
  FaultScript script = DrawScript(seed, options);
  const auto drawn = [&](const std::string& name) {
    const size_t at = script.cluster.find(name) + name.size();
    int value = 0;
    (void)absl::SimpleAtoi(script.cluster.substr(at, script.cluster.find(' ', at) - at), &value);
    return value;
  };
  if (on_disk) {
    // The drawn min-copies holds if each shard can have two copies.
    script.cluster += drawn(" replicas=") >= drawn(" primaries=") ? " uneven=off" : " min-copies=1";
    return script;
  }
  const int primaries = drawn(" primaries="),
            replicas = std::max(drawn(" replicas="), 2 * primaries);
  script.cluster += absl::StrCat(" min-copies=2 uneven=off replicas=", replicas);
  // With two deaths a shard could lose all copies that may be elected.
  Rng rng(seed);
  const std::string victim = absl::StrCat("p", 1 + rng.Below(static_cast<uint64_t>(primaries)));
  const absl::Duration at = rng.Between(absl::ZeroDuration(), options.length);
  script.steps.push_back({at, "crash " + victim});
  script.steps.push_back(
      {at + rng.Between(absl::Milliseconds(10), absl::Seconds(5)), "restart " + victim});
  std::stable_sort(script.steps.begin(), script.steps.end(),
                   [](const auto& a, const auto& b) { return a.at < b.at; });
  return script;
}

}  // namespace clusterkit::sim
