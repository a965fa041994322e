// The scripts of pods: their first line, the form of their steps, their drawing and their run.

#ifndef CLUSTERKIT_SRC_SIM_PODS_SETUP_H_
#define CLUSTERKIT_SRC_SIM_PODS_SETUP_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/group_handle.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/cluster.h"
#include "clusterkit/sim/workload.h"

namespace clusterkit::sim {

// Each application is a Deployment with a DNS name. The second has no replicas at the start.
inline constexpr int kApplications = 2;

struct PodSetup {
  static constexpr int kMaxReplicas = 32;

  uint64_t seed = 0;
  int replicas = 3;
  int expect = 0;       // The pods that a bootstrap needs. Zero counts as one.
  bool manual = false;  // The pods wait for the operator's bootstrap.
  bool arbiter = false;
  bool api_server = false;  // The arbiter also knows which pods have ended.
  bool named = false;       // Each application has a cluster name.
  bool alike = false;       // Both applications spell their seed alike, as in two namespaces.
  bool reuse = false;       // New pods get the addresses of former ones.
  bool state = false;       // The pods keep state in memory, and send each other messages.
  int zones = 0;            // The pods get so many zones in turn.
  int proxied = 0;          // The percentage of the pods that have a proxy.
  // Each pod draws its own time up to these: for the age of the answers of DNS, for the start of
  // its container, and for its handlers.
  absl::Duration name_lag, start, gained, release;
  absl::Duration guards;      // Each process takes guards all the while, for so long at most.
  absl::Duration wall_error;  // Of one pod at a time.
  LinkFaults links;
  int64_t drift_ppm = 0;  // Of each clock, at most.
  int partitions = 0;     // Until the step `flags` changes the number.
  std::map<std::string, std::string> metadata;
  absl::Duration release_timeout = GrantHandlers().release_timeout;
};

inline bool IsOfPods(const FaultScript& script) {
  return Command::Parse(script.cluster).name() == "pods";
}

// These return InvalidArgument, without the line. `setup` has the values of the keys that are
// missing.
absl::Status CheckRange(const char* name, int64_t value, int64_t least, int64_t most);
absl::StatusOr<PodSetup> ReadPodSetup(const std::string& line, PodSetup setup = {});
absl::StatusOr<PodSetup> CheckPodScript(const FaultScript& script, const PodSetup& setup = {});
absl::Status CheckPodStep(const std::string& line, const PodSetup& setup);

const std::vector<FaultKind>& PodFaultKinds();
// Only `kinds` and `length` of the options count. Odd seeds have an arbiter.
FaultScript DrawPodScript(uint64_t seed, const DrawOptions& options = {});
// The same two for a user's workers. The scripts keep the replicas, partitions and arbiter of
// `setup`, and have only the faults that leave the workers' own choices and their database alone.
const std::vector<FaultKind>& WorkerFaultKinds(bool arbiter);
FaultScript DrawWorkerScript(uint64_t seed, const DrawOptions& options, const PodSetup& setup);

const std::vector<std::string>& PodRules();
RunResult RefusedPodRun(absl::string_view why);
// RunResult::doubled is the longest time with two owners that could find each other, and
// `healed_after` the longest that a slot has lacked an owner after the end of all faults.
RunResult RunPods(const FaultScript& script, bool trace);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_PODS_SETUP_H_
