// The thresholds by which a running node is distrusted, each with its reason. No acknowledged write
// depends on any of them. docs/internals/health.md shows how they work together.

#ifndef CLUSTERKIT_SRC_ENGINE_HEALTH_THRESHOLDS_H_
#define CLUSTERKIT_SRC_ENGINE_HEALTH_THRESHOLDS_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "clusterkit/options.h"

namespace clusterkit::health {

// --- Pauses of the observer ----------------------------------------------------------------------

// A service ticks every 50 ms, so a longer gap means that it has missed a whole tick.
inline constexpr absl::Duration kLongestTick = absl::Milliseconds(100);
// The controller looks every 100 ms, and a commit may delay a look a little.
inline constexpr absl::Duration kLongestLook = absl::Milliseconds(150);
// A primary that was held for so long has probably made a long call, which its replicas repeat.
inline constexpr absl::Duration kLongPause = absl::Milliseconds(250);

// --- When a copy is late, in multiples of PlacementOptions::slow_after ---------------------------

// A copy may take this many times as long as the quorum took, because all disks may be slow.
inline constexpr int kTimesQuorum = 3;
// The average jitter forgets with this weight, so that one outlier hardly widens the margin.
inline constexpr int kSamplesOfAverage = 32;
// One sample adds at most so many margins, because an outage is no measure of the usual spread.
inline constexpr int kMarginsOfJitter = 2;
// This multiple of the jitter covers the usual spread of the quorum's times, as in TCP's timeout.
inline constexpr int kTimesJitter = 4;
// A copy with a backlog works in large batches, between which it seems to stand still.
inline constexpr int kMarginsOfBacklog = 8;
// Releases before 0.4 take a far node for a broken one, which would stop a rolling upgrade. Beside
// them, `slow_after` is at least their default.
inline constexpr absl::Duration kSlowAfterOfOlderReleases = absl::Milliseconds(100);

// --- When a node is slow -------------------------------------------------------------------------

// So many margins of waiting make a score of one, which is the limit on a quiet network. With the
// defaults that is 0.5 s: more than two retransmissions of TCP.
inline constexpr int kMarginsOfScore = 20;
// A node that is late for less than this share of the time costs less than moving its primaries.
inline constexpr double kToleratedShare = 0.2;
// A node whose score exceeds by so much what the noise explains stays out of the in-sync sets also
// between its late entries.
inline constexpr double kScoreOfSuspicion = 0.2;
// One standstill scores at most this, however long it lasts, because one pause is an accident.
inline constexpr double kScoreOfAccident = 2.0 / 3;
// A second such standstill within this time is a habit, and reaches a quiet network's limit.
inline constexpr absl::Duration kHabitWithin = absl::Seconds(30);
inline constexpr double kWeightOfHabit = 2;
// A score stops at this multiple of its limit. More would only delay the return of a node that is
// well again.
inline constexpr double kHighestShare = 2;
// The scores of the other nodes show the cluster's noise. Rare hiccups need a long memory.
inline constexpr absl::Duration kNoiseMemory = absl::Minutes(10);
// Chance makes equal nodes differ by about the square root of their noise. The limit allows for
// this multiple of that.
inline constexpr double kNoiseAllowance = 3;
// A node whose last entry was late gets an empty entry so often, so that the verdict on the node
// does not depend on the rate of writes.
inline constexpr absl::Duration kProbeInterval = absl::Milliseconds(250);
// A sample says nothing of the present after this time, in which several probes were due.
inline constexpr absl::Duration kSampleValidity = absl::Seconds(1);
// A node is far if its round trips explain this share of its delay. The share is below a half,
// because the round trip during which a route changes is long in one direction only.
inline constexpr double kShareOfDistance = 0.4;
// Either end of a slow link may be at fault. A lossy node's other links show that within a few
// retransmissions of TCP.
inline constexpr absl::Duration kWaitForOtherLinks = absl::Seconds(2);
// A report of this share of the limit keeps a node on probation. Less may be a healthy one's
// hiccup.
inline constexpr double kShareStillSlow = 1.0 / 3;
// A node on probation is reported with this share at most, which is too little for a new verdict.
inline constexpr double kHighestShareOnProbation = 0.5;
static_assert(kHighestShareOnProbation > kShareStillSlow);
// A report counts against its sender by this share, so that the node with most slow links is found.
inline constexpr double kShareOfSender = 0.75;
// The controller weighs all reports no more often, because they change with each late entry.
inline constexpr absl::Duration kBetweenVerdicts = absl::Milliseconds(100);
// A node stays ready while a copy is behind for so long, as is common on a busy machine.
inline constexpr absl::Duration kGraceOfReadiness = absl::Seconds(5);

// --- Overload ------------------------------------------------------------------------------------

// A queue that stops for so long shows a fault, or the end of a burst.
inline constexpr absl::Duration kLongestQueueGap = absl::Milliseconds(500);
// A node that has just become slow fills the queues too, and is found before this time is over.
inline constexpr absl::Duration kOverloadBegins = absl::Seconds(1);
// This covers the longest standstill that is borne, and the time to begin again.
inline constexpr absl::Duration kOverloadEnds = absl::Seconds(3);
// A node with idle shards has no queue to go by. It takes so much weight of other nodes' writes in
// one tick for their overload: 10 MiB or 5,000 small writes a second.
inline constexpr uint64_t kWeightOfBurst = 512 << 10;

// For how long a copy or a disk may stand still. Under overload healthy ones do so for longer.
inline absl::Duration StallLimit(const Options& options, bool overloaded) {
  return overloaded ? std::max(options.StallTimeout(), kLongestRound) : options.StallTimeout();
}

// For how long any hosted copy may keep a safe write waiting. A short node timeout is for finding
// silent nodes, and so does not shorten this time.
inline absl::Duration HostedCopyTimeout(const Options& options) {
  return options.copy_timeout.value_or(kLongestRound);
}

// --- When a primary makes no progress ------------------------------------------------------------

// A new primary gets so many stall timeouts, because it must first get its lease and its replicas.
inline constexpr int kStallsOfNewPrimary = 2;
// Each primary gets this multiple of its usual standstill on top, because those did end.
inline constexpr int kTimesUsualStall = 2;
// A hung sync of one shard counts for the node's other shards for so many stall timeouts. They
// share the disk, and would otherwise each wait for a timeout of their own.
inline constexpr int kStallsOfSharedDisk = 2;

// --- For how long a node is distrusted, in node timeouts -----------------------------------------

// A node that is repaired at last should not wait for more than four minutes with the defaults.
// BackOffs also forgets a node's incidents after this time.
inline constexpr int kLongestDistrust = 16;
// After so long without a relapse, a node's next probation is as short as its first.
inline constexpr int kTimeoutsToForgive = 64;
// A stalled primary or a slow controller is remembered until each other node has had time to try.
inline constexpr int kTimeoutsToRetry = 4;

// The back-off: `first`, doubled for each relapse, up to `most`.
inline absl::Duration BackOff(absl::Duration first, uint64_t relapses, absl::Duration most) {
  return std::min(first * (int64_t{1} << std::min<uint64_t>(relapses, 30)), most);
}

}  // namespace clusterkit::health

#endif  // CLUSTERKIT_SRC_ENGINE_HEALTH_THRESHOLDS_H_
