// Whether a hosted primary makes progress. LeaderlessShards replaces one that does not.

#ifndef CLUSTERKIT_CONTROLLER_FAILOVER_PROGRESS_WATCH_H_
#define CLUSTERKIT_CONTROLLER_FAILOVER_PROGRESS_WATCH_H_

#include <cstdint>
#include <vector>

#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "health/lateness.h"
#include "health/running_clock.h"

namespace clusterkit::health {

// A primary makes progress whenever it could commit a write, so an idle shard is judged as well.
// The primary of a shard that does not serve yet also does while its replicas come further.
// A disk counts against the primary only if a replica is ahead of it: where all disks are slow, no
// successor would do better. An idle primary cannot show that, so it goes by the other primaries of
// its node: otherwise each of them would lose its shard only after a wait of its own.
//
// Thread-compatible.
class ProgressWatch {
 public:
  // What the data plane of a primary tells at each tick.
  struct Work {
    bool leads = false;
    bool checks_restart = false;    // It waits for word of the other copies, as a successor would.
    bool throttled = false;         // See StateMachine::Throttled().
    uint64_t synced = 0;            // The offset up to which the disk here has the log.
    uint64_t synced_elsewhere = 0;  // The greatest that a replica has confirmed.
    Instant reached = Instant::InfinitePast();  // Since then, enough replicas have been heard.
    bool too_few = false;                       // Not enough of them keep up.
    bool split_stands = false;  // Slots that it has handed off wait for a target that is silent.
    Instant disk_hung = Instant::InfinitePast();  // When a primary of this node last got kDisk.
    bool overloaded = false;                      // See Overload.
    // Replicas that were last heard a StallLimit() or more before `reached`.
    std::vector<NodeId> silent = {};
  };
  struct Standing {
    Epoch term;              // That the primary has won. Zero: it has won none.
    bool leased = false;     // For safe requests.
    bool lease_due = false;  // Otherwise the lease of a predecessor may have to run out first.
    bool set_waits = false;  // For the controller.
  };
  enum class Obstacle : uint8_t {
    kNone,
    kNotLeading,
    kDisk,
    kNodesDisk,
    kReplicas,
    kVoters,
    kSplit
  };

  explicit ProgressWatch(const Options& options) : options_(options) {}  // Outlives this.

  // Returns what has kept the primary from progress for too long, if anything. That is
  // Options::StallTimeout(), twice at the beginning of a term, and more where slow disks or links
  // have lately made stalls that ended by themselves. Under overload, disks and replicas have
  // 2 s at least.
  Obstacle Judge(const Work& work, const Standing& standing, Instant now);
  // For ReplicaReport::serves.
  Epoch serves() const { return serves_; }
  // For ReplicaReport::awaits_target.
  Epoch awaits_target() const { return awaits_target_; }
  bool stands_still() const { return stalled_ > absl::ZeroDuration(); }

 private:
  Obstacle Find(const Work& work, const Standing& standing, Instant now) const;

  const Options& options_;
  Epoch term_, serves_, awaits_target_;
  RunningClock clock_{Instant()};
  Instant elected_, progressed_, synced_at_;
  absl::Duration stalled_;
  bool begins_ = false;  // The term has had no progress yet.
  Lateness usual_;
  uint64_t synced_ = 0;
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_CONTROLLER_FAILOVER_PROGRESS_WATCH_H_
