// QuickDetector finds a silent node in well under a second, at a cost that no cluster size changes.
//
// 1. A node sends a beat to its watchers every kBeatInterval.
// 2. A watcher alerts the voters when a beat is overdue. It allows for how late that node's beats
//    have lately been.
// 3. Each voter then asks the node itself. It tells the other voters if no answer comes.
// 4. A voter fails the node while it misses the node itself, and a majority of the voters does.
//
// A node that is slow itself accuses nobody: time in which its process did not run does not count,
// nor does time in which a voter misses the beats of half of the voters. No step changes the node's
// health before the last, so a suspicion that no majority shares has no effect.

#ifndef CLUSTERKIT_HEALTH_QUICK_DETECTOR_H_
#define CLUSTERKIT_HEALTH_QUICK_DETECTOR_H_

#include <array>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "health/lateness.h"
#include "health/thresholds.h"
#include "metadata/probe.h"

namespace clusterkit::health {

// Thread-compatible. Keeps at most one watch and one inquiry for each tracked peer.
class QuickDetector {
 public:
  using Probe = metadata::Probe;

  struct Decision {
    std::vector<std::pair<NodeId, Probe>> probes;
    // Each with the voters that miss it, ascending.
    std::vector<std::pair<NodeId, std::vector<NodeId>>> failed;
  };

  explicit QuickDetector(const NodeId& self) : self_(self) {}

  // Both are ascending. `absent` are those voters that are not online.
  void SetVoters(std::vector<NodeId> voters, std::vector<NodeId> absent);
  // The nodes that get this node's beats from now on, ascending.
  Decision SetWatchers(std::vector<NodeId> watchers, Instant now);
  // REQUIRES: the sender and all subjects are peers, for which Untrack() will be called.
  Decision OnProbe(const NodeId& from, const Probe& probe, Instant now);
  void OnRoundTrip(const NodeId& peer, absl::Duration length);
  // Nobody need ask any more after a peer that is known to have failed.
  void DropFailed(absl::FunctionRef<bool(const NodeId&)> failed);
  void Untrack(const NodeId& peer);
  // The peer's beats have been missing for about as long as it takes to fail a node.
  bool Misses(const NodeId& peer) const {
    const auto watch = watches_.find(peer);
    return watch != watches_.end() && watch->second.alerts >= kAlertsOfSilence;
  }

  // Call it at NextDeadline(). Earlier calls cost next to nothing.
  Decision Advance(Instant now);
  Instant NextDeadline() const { return next_; }

 private:
  struct Watch {
    std::optional<Instant> beat;              // The last one. Later by this node's own delays.
    Instant due = Instant::InfiniteFuture();  // When the voters are alerted next.
    int alerts = 0;                           // Since the last beat.
    bool caught_up = false;                   // See ExcuseOwnDelay().
    Lateness lateness;
  };
  struct Inquiry {
    absl::Duration timeout;  // For the answer to a question.
    Instant due;             // From then on this voter misses the node.
    Instant alerted = Instant::InfinitePast(), repeat = Instant::InfinitePast();
    bool caught_up = false;
    bool told = false;                          // The other voters have heard this verdict.
    absl::btree_map<NodeId, Instant> verdicts;  // Of other voters.
  };

  bool IsVoter(const NodeId& node) const;
  bool HearsMajority(Instant now) const;
  void ExcuseOwnDelay(Instant now);
  void OnBeat(const NodeId& from, Instant now);
  void Inquire(const NodeId& subject, Instant now, Decision& decision);
  // Returns whether the inquiry is over.
  bool Conclude(const NodeId& subject, const Inquiry& inquiry, Instant now, Decision& decision);
  void AdvanceWatches(Instant now, Decision& decision);
  void AdvanceInquiries(Instant now, Decision& decision);
  void TellVoters(Probe probe, Decision& decision) const;
  void PlanNext();

  const NodeId self_;
  std::vector<NodeId> voters_, absent_, watchers_;
  absl::btree_map<NodeId, Watch> watches_;
  absl::btree_map<NodeId, Inquiry> inquiries_;
  absl::btree_map<NodeId, std::array<absl::Duration, 2>> round_trips_;  // The last two.
  Instant next_beat_ = Instant::InfiniteFuture(), next_inquiry_ = Instant::InfiniteFuture();
  Instant next_ = Instant::InfiniteFuture();
};

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_HEALTH_QUICK_DETECTOR_H_
