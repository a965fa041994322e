#include "sim/pods/worker_campaign.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/group_worker.h"
#include "group/grant_dispatcher.h"

namespace clusterkit::sim {

absl::StatusOr<PodSetup> SetupOfWorkers(const GroupOptions& options) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckRange("members", options.members, 1, PodSetup::kMaxReplicas));
  CLUSTERKIT_RETURN_IF_ERROR(
      CheckRange("partitions", options.partitions, 0, Ownership::kMaxPartitions));
  CLUSTERKIT_RETURN_IF_ERROR(CheckHandlers({.release_timeout = options.release_timeout}));
  NodeDetails details;
  details.metadata = options.metadata;
  CLUSTERKIT_RETURN_IF_ERROR(details.Validate());
  PodSetup setup;
  setup.seed = options.seed;
  setup.replicas = options.members;
  setup.partitions = options.partitions;
  setup.arbiter = options.arbiter;
  setup.metadata = options.metadata;
  setup.release_timeout = options.release_timeout;
  return setup;
}

RunResult RunWorkers(const FaultScript& script, bool trace, const GroupOptions& options,
                     const std::function<absl::Status(CampaignRun&)>& test) {
  absl::StatusOr<PodSetup> setup = SetupOfWorkers(options);
  if (setup.ok()) setup = CheckPodScript(script, *setup);
  if (!setup.ok()) return RefusedPodRun(setup.status().message());
  if (setup->state) return RefusedPodRun("state=on replaces your workers: leave it out");
  CampaignRun run{*std::move(setup), script.steps, trace};
  const absl::Status verdict = Guarded([&] { return test(run); });
  if (!run.result && verdict.ok())
    return RefusedPodRun("the test has not called SimulatedGroup::Play");
  RunResult result = std::move(run.result).value_or(RunResult());
  if (!verdict.ok() && result.violations.empty())
    result.violations.push_back({kUsersRule, std::string(verdict.message())});
  return result;
}

}  // namespace clusterkit::sim
