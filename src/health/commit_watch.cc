#include "health/commit_watch.h"

#include <algorithm>
#include <utility>

#include "health/thresholds.h"

namespace clusterkit::health {
namespace {

// Each attempt that did not help doubles the wait for the next one.
absl::Duration AfterAttempts(int attempts, absl::Duration wait) {
  return BackOff(wait, attempts, kMostTimesFirstWait * wait);
}

}  // namespace

void CommitWatch::OnElected(Instant now) {
  elected_ = now;
  clock_.Tick(now);
  contacts_.clear();
  disk_lag_ = absl::ZeroDuration();
}

void CommitWatch::OnHeard(const NodeId& replica, Instant when) {
  Contact& contact = contacts_[replica];
  if (when > contact.heard) contact = {when, absl::ZeroDuration()};
}

Instant CommitWatch::LastHeard(const NodeId& replica) const {
  const auto contact = contacts_.find(replica);
  return contact == contacts_.end() ? elected_ : std::max(elected_, contact->second.heard);
}

bool CommitWatch::Misses(const NodeId& replica, absl::Duration node_timeout, Instant now) const {
  return now - LastHeard(replica) > kTimeoutsOfNewerPong * node_timeout + kTick;
}

void CommitWatch::Judge(const Situation& situation) {
  const absl::Duration passed = clock_.Tick(situation.now);
  if (trouble_) {
    const bool over = trouble_->kind == Trouble::Kind::kDiskHangs
                          ? situation.synced != trouble_->synced
                          : situation.now >= trouble_->until;
    if (over) trouble_.reset();
    return;
  }
  JudgeDisk(situation, passed);
  if (!trouble_) JudgeLinks(situation, passed);
}

void CommitWatch::JudgeDisk(const Situation& situation, absl::Duration passed) {
  std::vector<NodeId> ahead;
  for (const Replica& replica : situation.replicas) {
    const bool able = replica.may_succeed && replica.health == Health::kOnline;
    if (able && replica.confirmed > situation.synced) ahead.push_back(replica.id);
  }
  const bool advanced = std::exchange(synced_, situation.synced) != situation.synced;
  const bool lags = !advanced && !situation.throttled && !ahead.empty();
  disk_lag_ = lags ? disk_lag_ + passed : absl::ZeroDuration();
  if (disk_lag_ < kTimeoutsOfHungDisk * situation.node_timeout) return;
  trouble_ = {Trouble::Kind::kDiskHangs, std::move(ahead), Instant::InfiniteFuture(), synced_};
}

void CommitWatch::JudgeLinks(const Situation& situation, absl::Duration passed) {
  const absl::Duration timeout = situation.node_timeout;
  const absl::Duration silence = AfterAttempts(attempts_, kTimeoutsOfSilentReplica * timeout);
  int reached = 0;
  bool evidence = false;
  std::vector<NodeId> successors;
  for (const Replica& replica : situation.replicas) {
    const Instant heard = LastHeard(replica.id);
    const bool silent = situation.now - heard >= silence;
    reached += silent ? 0 : 1;
    if (!replica.may_succeed || replica.health == Health::kFail) continue;
    successors.push_back(replica.id);
    // A replica that the bus does not reach either is alive if no other voter misses it.
    const bool online = replica.health == Health::kOnline;
    const bool alive = online ? replica.answered > heard + kTimeoutsOfNewerPong * timeout
                              : replica.failure_reports == 0 && situation.leased;
    absl::Duration& alive_for = contacts_[replica.id].alive_for;
    alive_for = alive ? alive_for + passed : absl::ZeroDuration();
    const double proof = online ? kTimeoutsOfLivingReplica : kTimeoutsWithoutReports;
    evidence = evidence || (silent && alive_for >= proof * timeout);
  }
  if (reached >= situation.needed || !evidence) return;
  ++attempts_;
  trouble_ = {Trouble::Kind::kCutOff, std::move(successors),
              situation.now + kTimeoutsOfStepDown * timeout};
}

}  // namespace clusterkit::health
