#include "health/lag_scores.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <utility>

namespace clusterkit::health {

void LagScores::Tick(absl::Duration ran, Instant now) {
  overloaded_ = overload_.Lasts(now);
  shown_by_queues_ = overload_.IsShownByQueues(now);
  absl::erase_if(peers_, [&](const auto& one) { return now - one.second.sampled > kNoiseMemory; });
  const double drain = kToleratedShare * absl::FDivDuration(ran, unit());
  const double fading = 1 - absl::FDivDuration(ran, kNoiseMemory);
  unsettled_ = false;
  for (auto& [node, peer] : peers_) {
    peer.noise *= fading;
    if (now - peer.sampled > kSampleValidity) peer.punctual = true;
    if (now - peer.counted > kHabitWithin) peer.waiting = {};
    if (peer.punctual) peer.score = std::max(peer.score - drain, 0.0);
    if (now - peer.aged >= kSampleValidity) {
      peer.round_trip.Age();
      peer.delay.Age();
      peer.aged = now;
    }
    unsettled_ = unsettled_ || ((peer.score > 0 || !peer.punctual) && !IsOnProbation(node));
  }
  UpholdProbations();
  UpdateLimits();
}

void LagScores::UpholdProbations() {
  for (const auto& [node, peer] : peers_) {
    const bool agrees = IsOnProbation(node) && peer.score >= kShareStillSlow * peer.limit;
    if (agrees && upheld_.insert(node).second) ClearOtherScores();
  }
}

// A slow primary finds fault with its replicas, so a verdict resets the scores of the other nodes.
void LagScores::ClearOtherScores() {
  for (auto& [node, peer] : peers_) {
    if (!IsOnProbation(node)) peer.score = 0;
  }
}

// A node's limit rises with the noise of the noisiest other node.
void LagScores::UpdateLimits() {
  double loudest = 0, second = 0;
  for (const auto& [node, peer] : peers_) {
    if (upheld_.contains(node)) continue;
    second = std::max(second, std::min(loudest, peer.noise));
    loudest = std::max(loudest, peer.noise);
  }
  for (auto& [node, peer] : peers_) {
    const bool slow = upheld_.contains(node);
    // What a slow node has scored is no noise, and must not hide the next slow node.
    if (slow) peer.noise = loudest;
    const double noise = slow || peer.noise < loudest ? loudest : second;
    peer.limit = 1 + kNoiseAllowance * std::min(noise, std::sqrt(noise));
    peer.score = std::min(peer.score, peer.limit * (IsOnProbation(node) ? 1 : kHighestShare));
  }
}

std::vector<metadata::SlowNode> LagScores::OnProbations(
    const std::vector<metadata::SlowNode>& nodes, const NodeId& self) {
  const auto before = std::exchange(probations_, {});
  std::vector<metadata::SlowNode> news;
  for (const metadata::SlowNode& slow : nodes) {
    if (!slow.wait) continue;
    probations_[slow.node] = *slow.wait;
    const auto known = before.find(slow.node);
    if (known == before.end() || known->second != *slow.wait) news.push_back(slow);
  }
  if (probations_ == before) return news;
  absl::erase_if(upheld_, [this](const NodeId& node) { return !IsOnProbation(node); });
  // If this process is the slow one, its peers only seem late.
  if (IsOnProbation(self)) upheld_.insert(self);
  UpholdProbations();
  ClearOtherScores();
  return news;
}

// A slow primary has a queue too, and must not hide behind the margins of overload.
void LagScores::OnQueueMovedAt(const NodeId& primary, Instant now) {
  if (Judge(EvidenceOn(primary, now)) == Condition::kHealthy) overload_.OnQueueMoved(now);
}

// Work also piles up behind a faulty node, and that pile must not win patience for the node.
// Overload hides which nodes are late, so pending work never prolongs an overload of the queues.
// A flood reaches some node first, so that node's burst is no obstacle, but it excuses nobody.
void LagScores::OnPending(uint64_t bytes, Instant now) {
  if (shown_by_queues_ || bytes < kPendingBytesOfOverload) return;
  const auto is_healthy = [&](const auto& one) {
    return Judge(EvidenceOn(one.first, /*overloaded=*/false, now)) == Condition::kHealthy;
  };
  if (std::ranges::all_of(peers_, is_healthy)) overload_.OnMuchPending(now);
}

void LagScores::OnRoundTrip(const NodeId& node, absl::Duration length) {
  const auto found = peers_.find(node);
  if (found != peers_.end()) found->second.round_trip.Add(length);
}

void LagScores::OnJitter(absl::Duration difference) {
  const absl::Duration most = kMarginsOfJitter * Margin({}, /*backlog=*/false);
  jitter_ += (std::min(difference, most) - jitter_) / kSamplesOfAverage;
}

absl::Duration LagScores::Margin(absl::Duration quorum_took, bool backlog) const {
  return slow_after_ * (backlog ? kMarginsOfBacklog : 1) +
         std::max((kTimesQuorum - 1) * quorum_took, kTimesJitter * jitter_);
}

void LagScores::OnOverdue(const NodeId& node, Instant since, bool stalled, Instant now) {
  Peer& peer = peers_[node];
  if (std::exchange(peer.punctual, false) && peer.score == 0) {
    peer.longest_wait = {};
    peer.far = false;
    peer.round_trip = peer.delay = {};
  }
  peer.waiting += now - std::max(since, std::exchange(peer.counted, now));
  peer.longest_wait = std::max(peer.longest_wait, now - since);
  peer.sampled = peer.overdue_at = now;
  if (stalled) peer.stalled_at = now;
  unsettled_ = unsettled_ || !IsOnProbation(node);
}

void LagScores::OnArrivedLate(const NodeId& node, absl::Duration delay,
                              std::span<const NodeId> punctual, Instant now) {
  Peer& peer = peers_[node];
  peer.sampled = now;
  peer.overdue_at = peer.stalled_at = Instant::InfinitePast();
  if (peer.waiting == absl::ZeroDuration()) return;
  peer.delay.Add(delay);
  // The quickest answers are compared with the quickest entries. When a far node comes near, its
  // last late entries arrive together with quick answers, which therefore count only later.
  const absl::Duration trip = peer.far ? peer.round_trip.former : peer.round_trip.value();
  if (trip != absl::InfiniteDuration())
    peer.far = trip < options_.StallTimeout() && trip >= kShareOfDistance * peer.delay.value();
  Score(node, peer, punctual, now);
}

void LagScores::Score(const NodeId& node, Peer& peer, std::span<const NodeId> punctual,
                      Instant now) {
  double points = absl::FDivDuration(std::exchange(peer.waiting, {}), unit());
  if (points >= kScoreOfAccident) {
    const bool habit = now - std::exchange(peer.accident_at, now) < kHabitWithin;
    points = habit ? kWeightOfHabit * points : kScoreOfAccident;
  }
  // A slow node is no measure for its peers, and neither is the primary alone.
  const auto is_measure = [this](const NodeId& other) { return !upheld_.contains(other); };
  if (std::ranges::count_if(punctual, is_measure) >= 2) peer.score += points;
  if (upheld_.contains(node)) return;
  peer.noise += std::min(points, 1.0);
  for (const NodeId& other : punctual) {
    const auto found = peers_.find(other);
    if (found != peers_.end()) found->second.score = std::max(found->second.score - points, 0.0);
  }
}

void LagScores::OnArrivedInTime(const NodeId& node, Instant now) {
  Peer& peer = peers_[node];
  peer.sampled = now;
  peer.punctual = now - peer.overdue_at > kLongestTick;
}

void LagScores::Excuse(const NodeId& node, Instant now) {
  Peer& peer = peers_[node];
  peer.waiting = {};
  peer.sampled = peer.counted = now;
}

// Under overload some copy is always the last. If writes went on without that copy, nothing would
// hold the clients back to its pace, and the copy would fall behind the log.
Evidence LagScores::EvidenceOn(const NodeId& node, bool overloaded, Instant now) const {
  Evidence evidence;
  if (const auto found = probations_.find(node); found != probations_.end())
    evidence.probation = found->second;
  if (const auto found = peers_.find(node); found != peers_.end()) {
    const Peer& peer = found->second;
    evidence.stalled = now - peer.stalled_at <= kLongestTick;
    evidence.overdue = !overloaded && now - peer.overdue_at <= kLongestTick;
    // Chance explains as much of the score as the noise has added to the limit.
    const double unexplained = peer.score - (peer.limit - 1);
    evidence.suspected = !overloaded && unexplained >= kScoreOfSuspicion;
  }
  return evidence;
}

bool LagScores::TakeProbe(const NodeId& node, Instant now) {
  const auto found = peers_.find(node);
  if (found == peers_.end()) return false;
  Peer& peer = found->second;
  if (peer.punctual || now - std::max(peer.sampled, peer.probed) < kProbeInterval) return false;
  peer.probed = now;
  return true;
}

std::vector<metadata::LagReport> LagScores::Report() const {
  using metadata::LagReport;
  std::vector<LagReport> lag_reports;
  for (const auto& [node, peer] : peers_) {
    const double highest = IsOnProbation(node) ? kHighestShareOnProbation : kHighestShare;
    const double share = std::min(peer.score / peer.limit, highest);
    const auto level = static_cast<uint64_t>(share * LagReport::kTooMuch);
    if (level == 0) continue;
    const bool far = peer.far && peer.waiting < options_.StallTimeout();
    // Each new figure is news for the controller, so the wait is rounded.
    const absl::Duration wait = absl::Ceil(peer.longest_wait, absl::Milliseconds(10));
    lag_reports.push_back({node, level, far ? absl::ZeroDuration() : wait});
  }
  return lag_reports;
}

}  // namespace clusterkit::health
