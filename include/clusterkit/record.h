// What a host sees of the record: the configuration that the voters of a cluster agree on.
//
// A cluster with safe writes keeps its members, voters, slots, primaries and in-sync sets in one
// replicated record. docs/safe_writes.md explains it. All types here are plain values.

#ifndef CLUSTERKIT_RECORD_H_
#define CLUSTERKIT_RECORD_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit {

// What passes between a node and the library's other parts. Hosts have no use for these.
namespace metadata {
struct Hosting;
struct HostReport;
struct OwnerReport;
class SeedPort;
}  // namespace metadata

// A second cluster to which the same seeds lead. Two groups merge within seconds. Two clusters of a
// service both have data, and so stay apart until an operator ends one of them.
struct OtherCluster {
  uint64_t cluster_id = 0;
  std::string host;    // Of one of its members.
  bool elder = false;  // The other cluster was founded first, or is a later generation of this one.
  friend bool operator==(const OtherCluster&, const OtherCluster&) = default;
};

// The newest committed version of the record that this node has applied.
struct RecordStatus {
  uint64_t cluster_id = 0;  // Random. Drawn at the founding, and anew with each generation.
  uint64_t generation = 0;  // How often an operator has recovered the record without a majority.
  uint64_t version = 0;     // Grows by one with each commit.
  std::vector<NodeId> voters = {};        // Ascending.
  std::optional<NodeId> controller = {};  // The voter that makes changes, if this node hears one.
  // How many more voters may fail before no majority is left, as this node sees their health.
  // Negative: no majority is within reach, so nothing changes and leases run out.
  int failures_survived = 0;
  bool member = false;  // False while this node waits to be admitted, or after it was forgotten.
  // The slots that this node's shard lets another shard take, or has asked the voters to.
  SlotSet exporting = {};
  // The copies that a safe write at this node needs: Options::min_copies, or fewer while
  // Options::min_copies_rises says so.
  int min_copies = 0;
  std::shared_ptr<const metadata::Hosting> hosting = nullptr;
  std::optional<OtherCluster> other_cluster = {};  // That this node has lately heard.
  // How many other groups have merged into this one, and whether the last of them had another
  // configuration, which is lost.
  uint64_t groups_merged = 0;
  bool config_dropped = false;
  // One line for an operator. Empty: this node has no arbiter, or nothing is wrong with it.
  std::string arbiter_trouble = {};
  // The first `cluster_id` of this cluster, which a recovery keeps. Clients of a service pin it.
  uint64_t lasting_id = 0;
  friend bool operator==(const RecordStatus&, const RecordStatus&) = default;
};

// See Observer::OnRecordEvent.
struct RecordEvent {
  enum class Kind : uint8_t {
    kAdopted,        // This node goes by the record from now on, or by a new generation of it.
    kVotersChanged,  // See RecordStatus::voters.
    kSturdier,       // RecordStatus::failures_survived has risen.
    kRetired,        // A member was gone for long, or another node has its address.
    kPlaced,         // This node, the controller, has begun a step of placement.
    // The kinds from here on are warnings.
    kWeaker,        // RecordStatus::failures_survived has fallen.
    kRefused,       // The voters have refused a command of this node, or have not answered in time.
    kShardWaits,    // No copy of this node's shard is known to have all safe writes.
    kReadmitting,   // The state of this node is a copy, or went back in time, and it does not vote.
    kNotCarried,    // The cluster cannot switch to a record yet.
    kMisplaced,     // This node, the controller, cannot place the shards as it should.
    kOtherCluster,  // See RecordStatus::other_cluster and groups_merged.
    kStartedOver,   // This node has given up its cluster, and looks for one by its seeds.
    kArbiter,       // The arbiter is in trouble or well again, or has let this node go on alone.
  } kind = Kind::kAdopted;
  std::string text;  // One line for an operator.

  bool IsWarning() const { return kind >= Kind::kWeaker; }
  friend bool operator==(const RecordEvent&, const RecordEvent&) = default;
};

// What Node::Recover would give up.
struct RecoveryPlan {
  struct Shard {
    ShardId id;
    SlotSet slots;
    // False: a copy outside of the in-sync set goes on, and may lack the latest safe writes.
    // True: no copy is within reach, and another shard serves the slots without their data.
    bool all_data = false;
    friend bool operator==(const Shard&, const Shard&) = default;
  };

  uint64_t cluster_id = 0;
  // The voters that are out of reach, if they are so many that no majority is left. Their last
  // decisions are lost, so each shard is tainted. None of these nodes may be running.
  std::vector<NodeId> lost_voters = {};
  // The shards without an in-sync copy within reach, in ascending order. If slots were moving to a
  // shard of which no copy is left, that shard has a further entry for those slots, with `all_data`
  // false. Those slots stay at their source, and lack any keys that only the lost shard had.
  std::vector<Shard> shards = {};

  bool empty() const { return lost_voters.empty() && shards.empty(); }
  friend bool operator==(const RecoveryPlan&, const RecoveryPlan&) = default;
};

// One line for an operator.
std::string Describe(const RecoveryPlan& plan);

}  // namespace clusterkit

#endif  // CLUSTERKIT_RECORD_H_
