// The thresholds by which a running node is distrusted, each with its reason. No acknowledged write
// depends on any of them. docs/internals/health.md shows how they work together.

#ifndef CLUSTERKIT_HEALTH_THRESHOLDS_H_
#define CLUSTERKIT_HEALTH_THRESHOLDS_H_

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"
#include "clusterkit/options.h"

namespace clusterkit::health {

// --- Pauses of the observer ----------------------------------------------------------------------

// A process that runs has read its input after this time, which is the interval of Service::Tick().
inline constexpr absl::Duration kTick = absl::Milliseconds(50);
// A longer gap between two ticks means that the service has missed a whole tick.
inline constexpr absl::Duration kLongestTick = absl::Milliseconds(100);
// A busy event loop fires a timer so late. A longer delay shows that the process did not run.
inline constexpr absl::Duration kTimerSlack = absl::Milliseconds(10);
// The controller looks every 100 ms, and a commit may delay a look a little.
inline constexpr absl::Duration kLongestLook = absl::Milliseconds(150);
// A primary that was held for so long has probably made a long call, which its replicas repeat.
inline constexpr absl::Duration kLongPause = absl::Milliseconds(250);

// --- When a node is silent -----------------------------------------------------------------------

// Each node sends a beat so often, which costs little and lets a failover end within a second.
// Alerts, questions and verdicts are repeated at the same pace.
inline constexpr absl::Duration kBeatInterval = absl::Milliseconds(200);
// A watcher alerts the voters when a beat is later than usual by this margin. The margin can be
// short, because a false alert costs only a few messages.
inline constexpr absl::Duration kBeatMargin = absl::Milliseconds(150);
// A voter waits so long for an answer, beyond two round trips. TCP can retransmit once meanwhile.
inline constexpr absl::Duration kAnswerMargin = absl::Milliseconds(350);
// A voter with many inquiries looks through them no more often, which adds little to that wait.
inline constexpr absl::Duration kInquiryStep = absl::Milliseconds(20);
// An alert or a verdict counts for so long, and so outlasts the loss of one repetition.
inline constexpr absl::Duration kVerdictValidity = absl::Milliseconds(500);
// So many alerts take about as long as the voters need to fail a node.
inline constexpr int kAlertsOfSilence = 3;
// So many alerts take the default node timeout, after which FailureDetector finds the node anyway.
inline constexpr int kMostAlerts = 75;
// Usual delays are remembered for one or two such windows, so two pauses in one are a habit.
inline constexpr absl::Duration kLatenessWindow = absl::Seconds(40);
// A longer delay is an outage, and says nothing about the next delay.
inline constexpr absl::Duration kLongestLateness = absl::Seconds(3);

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

// --- When a node is slow -------------------------------------------------------------------------

// So many margins of waiting make a score of one, which is the limit on a quiet network. With the
// defaults that is 0.5 s: more than two retransmissions of TCP.
inline constexpr int kMarginsOfScore = 20;
// A node that is late for less than this share of the time costs less than moving its primaries.
inline constexpr double kToleratedShare = 0.2;
// A node whose score exceeds by so much what the noise explains stays out of the in-sync sets also
// between its late entries.
inline constexpr double kScoreOfSuspicion = 0.2;
// One stall scores at most this, however long it lasts, because one pause is an accident.
inline constexpr double kScoreOfAccident = 2.0 / 3;
// A second such stall within this time is a habit, and reaches a quiet network's limit.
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
// A sample of a node's delay or of its free space says nothing of the present after this time, in
// which several newer ones were due.
inline constexpr absl::Duration kSampleValidity = absl::Seconds(1);
// A node is far if its round trips explain this share of its delay. The share is below a half,
// because the round trip during which a route changes is long in one direction only.
inline constexpr double kShareOfDistance = 0.4;
// A verdict on one link needs so many samples with a link of the node at its limit, kSampleValidity
// or more apart. Chance rarely keeps a score there for so long, or brings it back so often. The
// three seconds also let the other links of a lossy node show which end is at fault.
inline constexpr int kStrikesOfOneLink = 4;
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
// This covers the longest stall that is borne, and the time to begin again.
inline constexpr absl::Duration kOverloadEnds = absl::Seconds(3);
// A node with idle shards has no queue to go by. It takes so much weight of other nodes' writes in
// one tick for their overload: 10 MiB or 5,000 small writes a second.
inline constexpr uint64_t kWeightOfBurst = 512 << 10;
// With so much pending work, overload begins with the first move of a queue. A flood of large
// writes soon passes this amount, but the queues of small writes rarely do.
inline constexpr uint64_t kPendingBytesOfOverload = 4 << 20;

// For how long a copy or a disk may stand still. Under overload healthy ones do so for longer.
inline absl::Duration StallLimit(const Options& options, bool overloaded) {
  return overloaded ? std::max(options.StallTimeout(), kLongestRound) : options.StallTimeout();
}

// For how long any hosted copy may keep a safe write waiting. A short node timeout is for finding
// silent nodes, and so does not shorten this time.
inline absl::Duration HostedCopyTimeout(const Options& options) {
  return options.copy_timeout.value_or(kLongestRound);
}

// --- When a replica keeps reads waiting ----------------------------------------------------------

// A round of reads that has lasted for so many ticks gets a log entry, by which replicas are timed.
// A round of a few milliseconds can span one tick by chance.
inline constexpr int kTicksOfSlowRound = 2;
// A round for which no read waits only tells the copies the age of their data, and may take longer.
inline constexpr absl::Duration kLongestIdleRound = absl::Milliseconds(500);
// If the shard cannot spare a failed replica, reads go on by lease after so many ticks.
inline constexpr int kTicksBeforeLease = 10;
// If no replica has failed, the primary may be the one that hears nothing. Its lease would then
// hold up its successor, so the primary waits until the controller has had time to replace it.
inline constexpr int kTicksBeforeLeaseIfAllOnline = 50;

// --- When a primary makes no progress ------------------------------------------------------------

// A new primary gets so many stall timeouts, because it must first get its lease and its replicas.
inline constexpr int kStallsOfNewPrimary = 2;
// Each primary gets this multiple of its usual stall on top, because those did end.
inline constexpr int kTimesUsualStall = 2;
// A hung sync of one shard counts for the node's other shards for so many stall timeouts. They
// share the disk, and would otherwise each wait for a timeout of their own.
inline constexpr int kStallsOfSharedDisk = 2;
// A primary whose shard does not serve yet needs only some replica to come further within this
// time. The time is for one message or one sync, and so does not depend on the size of the shard.
inline constexpr absl::Duration kLongestFillStep = absl::Minutes(1);

// --- When a primary steps down by itself, in node timeouts ---------------------------------------

// A replica's disk has been ahead for twice the longest stall timeout, so no controller has acted.
inline constexpr double kTimeoutsOfHungDisk = 2.0 / 3;
// The primary counts a replica as silent before FailureDetector does, which takes a whole timeout.
inline constexpr double kTimeoutsOfSilentReplica = 0.5;
// A pong on the bus shows that a silent replica is alive only if it is this much newer than the
// replica's last message. A replica that has died may have sent both at about the same time.
inline constexpr double kTimeoutsOfNewerPong = 1.0 / 16;
// A silent replica must go on answering the bus for so long, so that a restart proves nothing.
inline constexpr double kTimeoutsOfLivingReplica = 0.25;
// A replica that the bus does not reach either is alive if no other voter misses it for so long.
// The reports of those voters take up to half a node timeout.
inline constexpr double kTimeoutsWithoutReports = 0.75;
// The voters can find a silent primary failed in this time, and elect another one. The primary
// then tries to lead again.
inline constexpr int kTimeoutsOfStepDown = 3;
// Each attempt that did not help doubles a wait, up to this multiple. A fault that no successor can
// cure then interrupts the shard only rarely.
inline constexpr int kMostTimesFirstWait = 64;

// --- When a member of a group makes no progress --------------------------------------------------

// A member needs a new term whenever its lease runs out. A term that ends within so many node
// timeouts has lasted for less than three leases.
inline constexpr int kTimeoutsOfShortTerm = 2;
// So many short terms in a row can be the restarts or pauses of a member that is otherwise well.
inline constexpr int kMostShortTerms = 3;

// --- For how long a node is distrusted, in node timeouts -----------------------------------------

// A node that is repaired at last should not wait for more than four minutes with the defaults.
// After this time BackOffs also forgets a node's incidents, and DataGuard that it stepped down.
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

#endif  // CLUSTERKIT_HEALTH_THRESHOLDS_H_
