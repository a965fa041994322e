// Health: which running nodes and primaries are not to be trusted with work.
//
// The failure detector in membership/ finds a dead node after the node timeout. This folder finds
// it sooner (QuickDetector), and finds the faults that leave a node answering: a disk that hangs, a
// link that loses packets, a machine that is merely slow. Each class here watches one kind of
// evidence, such as missed heartbeats, a commit index that stands still, or a replica that is
// always the last to confirm. An observer gathers their findings as Evidence, and this header ranks
// that as one Condition of the node.
//
// A wrong verdict can cost time, but never an acknowledged write, because leases and in-sync sets
// keep the data safe whoever is accused. All limits are in thresholds.h.

#ifndef CLUSTERKIT_HEALTH_CONDITION_H_
#define CLUSTERKIT_HEALTH_CONDITION_H_

#include <cstdint>
#include <optional>

#include "absl/time/time.h"

namespace clusterkit::health {

// From the best to the worst. docs/internals/health.md says what follows from each.
enum class Condition : uint8_t {
  kHealthy,
  kUnproven,  // The node seems well now, but has lately had trouble.
  kLate,      // The node lacks an entry that the other copies have had for a while.
  kFar,       // The node is on probation, but only its distance makes it late.
  kSlow,      // The node is on probation, because it is late again and again.
  kStalled,   // The node stands still while the other copies go on.
  kAway,      // The observer does not hear the node, or the node does not reach most voters.
  kFailed,    // A majority of the voters does not hear the node.
};

// The controller and the primaries each leave alone the fields that they cannot know.
struct Evidence {
  bool failed = false;
  bool silent = false;  // See Condition::kAway.
  bool stalled = false;
  std::optional<absl::Duration> probation = {};  // metadata::SlowNode::wait.
  bool overdue = false;
  // The node has lately been late, has lost a shard, or lacks a link to the controller.
  bool suspected = false;
};

inline Condition Judge(const Evidence& evidence) {
  if (evidence.failed) return Condition::kFailed;
  if (evidence.silent) return Condition::kAway;
  if (evidence.stalled) return Condition::kStalled;
  if (evidence.probation)
    return *evidence.probation == absl::ZeroDuration() ? Condition::kFar : Condition::kSlow;
  if (evidence.overdue) return Condition::kLate;
  return evidence.suspected ? Condition::kUnproven : Condition::kHealthy;
}

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_CONDITION_H_
