// A large cluster with metadata in three zones, for benchmarks and tests of size.

#ifndef CLUSTERKIT_SIM_ZONES_H_
#define CLUSTERKIT_SIM_ZONES_H_

#include <algorithm>
#include <cstddef>
#include <functional>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/node.h"
#include "clusterkit/sim/cluster.h"

namespace clusterkit::sim {

// Nodes "n0", "n1" and so on. Three in a row make a shard, with one node in each of three zones,
// and the primaries take the zones in turn.
//
// The hosts send nothing: each looks at the others' memory, so only the nodes' own work counts.
class Zones {
 public:
  static constexpr int kZones = 3;

  // `cluster` has no nodes yet, has safe writes, and outlives this. REQUIRES: nodes >= 3.
  Zones(Cluster& cluster, int nodes);

  // Three nodes found the cluster, and the others join through them, a thousand in a second.
  // DeadlineExceeded: not all shards take safe writes after five minutes.
  absl::Status Form();
  // The machines of a zone stop without a word, or start again from their disks.
  void Silence(int zone);
  absl::Status Restart(int zone);

  // Runs the hosts until `done`, which is asked every 20 ms. Returns false at the limit.
  bool RunUntil(const std::function<bool()>& done, absl::Duration limit);
  // Each shard has a primary that could acknowledge a safe write now.
  bool Writable() const;
  // And each node is in its shard's in-sync set, and the last three see all nodes online.
  bool Whole() const;

  static Name NameOf(int node) { return absl::StrCat("n", node); }
  static int ZoneOf(int node) { return node % kZones; }

 private:
  struct Host {
    Node* node = nullptr;  // Null while the process does not run.
    ReplicationStatus reported;
    bool placed = false;  // The node was asked to take its slots, or to follow.
    Instant next_meet;
  };

  int shards() const { return static_cast<int>(hosts_.size()) / kZones; }
  int ShardOf(int node) const { return std::min(node / kZones, shards() - 1); }
  static int FirstPrimaryOf(int shard) { return shard * kZones + shard % kZones; }
  std::vector<int> NodesOf(int shard) const;
  SlotSet SlotsOf(int shard) const;
  absl::Status Start(int node);
  absl::Status Found();
  void Place(int node);
  void Report(int node);
  // How many copies the in-sync set has, or zero if the shard takes no safe write.
  size_t SafeCopies(int shard) const;

  Cluster& cluster_;
  std::vector<Host> hosts_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_ZONES_H_
