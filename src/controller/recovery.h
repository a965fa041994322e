// What a cluster gives up when voters or in-sync copies are gone for good.

#ifndef CLUSTERKIT_CONTROLLER_RECOVERY_H_
#define CLUSTERKIT_CONTROLLER_RECOVERY_H_

#include <cstdint>
#include <vector>

#include "clusterkit/record.h"
#include "metadata/control_message.h"

namespace clusterkit::metadata {

// Model: verification/generation.pml.

// A copy at the recovering node, or at a member that this node reaches.
struct Survivor {
  MemberId id;        // With the storage id that the member has now.
  ShardId shard;      // The member's own, or that of a replica that it hosts.
  uint64_t copy = 0;  // Zero: the member has not told.
  Progress progress;
  bool unverified = false;  // See ReplicationStatus::data_unverified.
};
using Survivors = std::vector<Survivor>;

struct Recovery {
  RecoveryPlan plan;
  std::vector<MetadataCommand> commands;  // They mend the shards of the plan.
};
Recovery PlanRecovery(const Version& version, const Survivors& survivors);

// The first version of a new generation, in which `maker` is the only voter, all shards are
// tainted, and `commands` are carried out.
VersionPtr NextGeneration(const Version& base, const MemberId& maker, uint64_t cluster,
                          const std::vector<MetadataCommand>& commands);

// Whether a node that has committed `own`, and reaches no majority of its voters, goes over to
// `other`, a committed version with another cluster id.
bool Outranks(const Version& other, const Version& own);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_RECOVERY_H_
