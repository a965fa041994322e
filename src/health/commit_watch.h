// Whether a primary that is alive can still commit, or had better step down.

#ifndef CLUSTERKIT_HEALTH_COMMIT_WATCH_H_
#define CLUSTERKIT_HEALTH_COMMIT_WATCH_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "health/running_clock.h"

namespace clusterkit::health {

// A primary steps down only on evidence that another copy would do better: a replica has synced
// what the disk here has not, or a replica is alive and does not get through to this node. So disks
// that are all slow, or nodes that the voters have declared failed, cause no election.
//
// Thread-compatible.
class CommitWatch {
 public:
  struct Replica {
    NodeId id;
    bool may_succeed = false;  // It is an in-sync replica that stands for elections.
    Health health = Health::kOnline;
    uint64_t confirmed = 0;  // The offset up to which it has synced the log of this leader.
    // Only these two are costly to learn; see Misses().
    Instant answered = Instant::InfinitePast();  // Its last pong on the bus.
    int failure_reports = 0;                     // By other voters.
  };
  struct Situation {
    absl::Duration node_timeout;
    std::vector<Replica> replicas;
    int needed = 0;          // So many replicas must reach this node.
    uint64_t synced = 0;     // The offset up to which the disk here has the log.
    bool throttled = false;  // See StateMachine::Throttled().
    bool leased = false;     // A majority of the voters answers this node.
    Instant now;
  };
  struct Trouble {
    enum class Kind : uint8_t { kDiskHangs, kCutOff } kind = Kind::kDiskHangs;
    std::vector<NodeId> successors;
    Instant until;        // Unless the disk hangs, this node tries to lead again then.
    uint64_t synced = 0;  // Of kDiskHangs: it tries again when the disk gets beyond this offset.
  };

  // This node has won an election.
  void OnElected(Instant now);
  // The shard is known to make progress, so each wait begins anew.
  void Rest(Instant now) { OnElected(now); }
  void OnHeard(const NodeId& replica, Instant when);
  void OnCommit() { attempts_ = 0; }
  // This node is no primary any more, or an operator wants it to go on.
  void Forget() { trouble_.reset(); }
  // Whether the replica has been silent for so long that Judge() needs all fields of it.
  bool Misses(const NodeId& replica, absl::Duration node_timeout, Instant now) const;

  // Call it at each tick of a primary that was elected, or has trouble.
  void Judge(const Situation& situation);
  const std::optional<Trouble>& trouble() const { return trouble_; }

 private:
  struct Contact {
    Instant heard = Instant::InfinitePast();
    absl::Duration alive_for;  // Since then, the bus has shown the replica alive for so long.
  };

  Instant LastHeard(const NodeId& replica) const;
  void JudgeDisk(const Situation& situation, absl::Duration passed);
  void JudgeLinks(const Situation& situation, absl::Duration passed);

  Instant elected_;
  RunningClock clock_{elected_};
  std::map<NodeId, Contact> contacts_;
  uint64_t synced_ = 0;
  absl::Duration disk_lag_;  // For so long a replica has been ahead of a disk that stood still.
  int attempts_ = 0;         // To step down for a time, since the last commit.
  std::optional<Trouble> trouble_;
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_COMMIT_WATCH_H_
