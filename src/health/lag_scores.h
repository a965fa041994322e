// How late each node has been for the writes of one process, over all shards.

#ifndef CLUSTERKIT_HEALTH_LAG_SCORES_H_
#define CLUSTERKIT_HEALTH_LAG_SCORES_H_

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/time/time.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "health/condition.h"
#include "health/thresholds.h"
#include "metadata/host_report.h"

namespace clusterkit::health {

// Whether the shards of a process get more requests than they can execute.
//
// Under overload, healthy disks stand still now and then, and the loss of a copy or a primary would
// only add work. So the rules that judge copies are more patient. A queue that does not move shows
// a fault, and a node that has just become slow is mostly found before the overload has lasted.
//
// A flood of large writes makes disks stand still within its first second. So while much work is
// pending, a single move of a queue shows overload.
//
// Clients soon have all their open requests waiting at the slowest primary, and the queues of the
// other nodes run empty. So the queue of a shard counts at each node that has a copy of the shard.
//
// Thread-compatible.
class Overload {
 public:
  // Some waiting requests of a shard were executed at that time, and others had to wait on.
  void OnQueueMoved(Instant at) {
    if (at <= last_) return;
    if (at - std::exchange(last_, at) >= kLongestQueueGap) first_ = at;
    if (at - first_ >= kOverloadBegins) until_ = at + kOverloadEnds;
  }
  // See kPendingBytesOfOverload.
  void OnMuchPending(Instant now) {
    if (now - last_ < kLongestQueueGap) until_ = std::max(until_, last_ + kOverloadEnds);
  }
  // See IdleProbe::follows_burst(). This overload ends soon, so that it delays no failover.
  void OnBurst(Instant at) { burst_until_ = at + kLongestQueueGap; }
  bool IsShownByQueues(Instant now) const { return now < until_; }
  bool Lasts(Instant now) const { return IsShownByQueues(now) || now < burst_until_; }

 private:
  Instant first_, last_ = Instant::InfinitePast(), until_ = Instant::InfinitePast();
  Instant burst_until_ = Instant::InfinitePast();
};

// The shortest of some times in the present kSampleValidity, and in the one before.
struct Shortest {
  void Add(absl::Duration time) { present = std::min(present, time); }
  void Age() { former = std::exchange(present, absl::InfiniteDuration()); }
  absl::Duration value() const { return std::min(present, former); }

  absl::Duration present = absl::InfiniteDuration(), former = absl::InfiniteDuration();
};

// Each node has one score, a cumulative sum. The score rises by the time that entries wait for the
// node. It falls by the time that they wait for the node's peers, and by a share of the time in
// which the node is punctual. So the score of a node that is like its peers stays near zero,
// however bad the network is, and that of a slow node climbs steadily. The process's own disk is
// scored like a peer.
//
// A node on probation is no measure for its peers once this process has found that node slow too.
// Until then the verdict may have hit the wrong end of a link, and the other end must be judged.
//
// Thread-compatible. Keeps one entry for each node that has had a copy of a shard that this process
// leads, until kNoiseMemory after its last sample.
class LagScores {
 public:
  // `options` outlives this. `slow_after`: see PlacementOptions.
  LagScores(const Options& options, absl::Duration slow_after)
      : options_(options), slow_after_(slow_after) {}

  // --- Inputs ------------------------------------------------------------------------------------

  // `ran`: for so long the process has run since the last tick.
  void Tick(absl::Duration ran, Instant now);
  // Returns the nodes whose probation has begun, or has changed between slow and far.
  std::vector<metadata::SlowNode> OnProbations(const std::vector<metadata::SlowNode>& nodes,
                                               const NodeId& self);
  void OnQueueMoved(Instant at) { overload_.OnQueueMoved(at); }
  // The same has happened at a primary that this process follows.
  void OnQueueMovedAt(const NodeId& primary, Instant now);
  // So many bytes of requests and answers wait in this process, in a queue or for their commit.
  void OnPending(uint64_t bytes, Instant now);
  void OnBurst(Instant now) {
    overload_.OnBurst(now);
    overloaded_ = true;
  }
  void OnRoundTrip(const NodeId& node, absl::Duration length);
  // By so much the times differ that a shard's quorum has needed for two entries in a row.
  void OnJitter(absl::Duration difference);
  // An entry has waited for the node since then. Waits in several shards count once.
  void OnOverdue(const NodeId& node, Instant since, bool stalled, Instant now);
  // An overdue entry has arrived, `delay` after it was written. The nodes `punctual` were on time.
  void OnArrivedLate(const NodeId& node, absl::Duration delay, std::span<const NodeId> punctual,
                     Instant now);
  void OnArrivedInTime(const NodeId& node, Instant now);
  // A call of its state machine has held the node, and would have held any other node too.
  void Excuse(const NodeId& node, Instant now);

  // --- The limits that hold now ------------------------------------------------------------------

  bool overloaded() const { return overloaded_; }
  // For how long a copy may lack an entry after a quorum has it, which took that long.
  absl::Duration Margin(absl::Duration quorum_took, bool backlog) const;
  absl::Duration stall_limit() const { return StallLimit(options_, overloaded_); }
  absl::Duration accident() const { return unit() * kScoreOfAccident; }

  // --- Conclusions -------------------------------------------------------------------------------

  Evidence EvidenceOn(const NodeId& node, Instant now) const {
    return EvidenceOn(node, overloaded_, now);
  }
  bool IsOnProbation(const NodeId& node) const { return probations_.contains(node); }
  // Some node may be about to leave or to enter the in-sync sets.
  bool unsettled() const { return unsettled_; }
  bool has_probations() const { return !probations_.empty(); }
  // Whether an empty entry should find out if the node is still late. The caller then writes one.
  bool TakeProbe(const NodeId& node, Instant now);
  std::vector<metadata::LagReport> Report() const;  // For the controller.

 private:
  struct Peer {
    double score = 0;
    double noise = 0;      // All that was ever added to the score, as it fades in kNoiseMemory.
    double limit = 1;      // From this score on the node is slow.
    bool punctual = true;  // With its last entry.
    Instant sampled, probed = Instant::InfinitePast();

    // The present wait is scored when it ends, because the node may then have an excuse.
    absl::Duration waiting;
    Instant counted = Instant::InfinitePast();
    Instant overdue_at = Instant::InfinitePast(), stalled_at = Instant::InfinitePast();
    Instant accident_at = Instant::InfinitePast();

    // These describe the time since the score was last zero.
    absl::Duration longest_wait;
    Shortest round_trip, delay;
    Instant aged;
    bool far = false;
  };

  absl::Duration unit() const {
    return slow_after_ * kMarginsOfScore * (overloaded_ ? kMarginsOfBacklog : 1);
  }
  Evidence EvidenceOn(const NodeId& node, bool overloaded, Instant now) const;
  void Score(const NodeId& node, Peer& peer, std::span<const NodeId> punctual, Instant now);
  void UpholdProbations();
  void ClearOtherScores();
  void UpdateLimits();

  const Options& options_;
  const absl::Duration slow_after_;
  Overload overload_;
  bool overloaded_ = false, shown_by_queues_ = false, unsettled_ = false;
  absl::Duration jitter_;
  absl::btree_map<NodeId, absl::Duration> probations_;  // With metadata::SlowNode::wait.
  absl::btree_set<NodeId> upheld_;  // The probations that this process does not doubt.
  absl::btree_map<NodeId, Peer> peers_;
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_LAG_SCORES_H_
