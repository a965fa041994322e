#include "clusterkit/failure_detector.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace clusterkit {
namespace {

constexpr absl::Duration kBetweenRefusals = absl::Milliseconds(50);
constexpr int kRefusalsForEvidence = 2;

}  // namespace

void FailureDetector::Track(const NodeId& peer, Instant now) {
  auto [it, added] = peers_.try_emplace(peer);
  if (added) it->second.heard = now;
}

void FailureDetector::FollowDoubt(const NodeId& id, const Peer& peer) {
  if (peer.InDoubt()) {
    doubtful_.insert(id);
  } else {
    doubtful_.erase(id);
  }
}

void FailureDetector::Untrack(const NodeId& peer) {
  peers_.erase(peer);
  doubtful_.erase(peer);
  reports_.erase(peer);
  for (auto it = reports_.begin(); it != reports_.end();) {
    it->second.erase(peer);
    it = it->second.empty() ? reports_.erase(it) : std::next(it);
  }
}

void FailureDetector::OnPingSent(const NodeId& peer, Instant now) {
  auto it = peers_.find(peer);
  if (it == peers_.end() || it->second.ping_sent) return;
  it->second.ping_sent = now;
  FollowDoubt(peer, it->second);
}

void FailureDetector::OnHeard(const NodeId& peer, Instant now) {
  auto it = peers_.find(peer);
  if (it != peers_.end()) it->second.heard = now;
}

void FailureDetector::OnHeardFrom(const NodeId& peer, uint64_t process, Instant now) {
  auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  Peer& known = it->second;
  if (known.process != process) {
    if (known.process != known.closed) known.other_heard = known.heard;
    known.process = process;
    known.closed = 0;
    known.refusals_since_close.reset();
  } else if (!known.refusals_since_close) {
    known.closed = 0;  // It has outlived the end of its link.
  }
  known.heard = now;
}

void FailureDetector::OnHello(const NodeId& peer) {
  auto it = peers_.find(peer);
  if (it != peers_.end()) it->second.refusals_since_close.reset();
}

void FailureDetector::OnPong(const NodeId& peer, Instant now) {
  auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  it->second.heard = now;
  it->second.pong = now;
  it->second.ping_sent.reset();
  FollowDoubt(peer, it->second);
}

void FailureDetector::OnLinkUp(const NodeId& peer) {
  auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  it->second.broken = false;
  it->second.refusals = 0;
  it->second.refusals_since_close.reset();
  FollowDoubt(peer, it->second);
}

void FailureDetector::OnBrokenByPeer(const NodeId& peer, Instant) {
  auto it = peers_.find(peer);
  if (it == peers_.end()) return;
  it->second.broken = true;
  it->second.refusals = 0;
  FollowDoubt(peer, it->second);
}

void FailureDetector::OnClosedByPeer(const NodeId& peer, uint64_t process, Instant now) {
  auto it = peers_.find(peer);
  if (it == peers_.end() || it->second.process != process) return;
  Peer& known = it->second;
  known.closed = process;
  if (!known.refusals_since_close && now >= known.other_heard + options_->node_timeout)
    known.refusals_since_close = 0;
}

void FailureDetector::OnRefused(const NodeId& peer, Instant now) {
  auto it = peers_.find(peer);
  if (it == peers_.end() || !it->second.broken) return;
  if (it->second.refusals > 0 && now - it->second.last_refusal < kBetweenRefusals) return;
  ++it->second.refusals;
  if (std::optional<int>& since_close = it->second.refusals_since_close) ++*since_close;
  it->second.last_refusal = now;
}

void FailureDetector::OnReport(const NodeId& reporter, const NodeId& subject, bool suspected,
                               Instant now) {
  if (suspected) {
    if (reporter != subject && peers_.contains(subject)) reports_[subject][reporter] = now;
    return;
  }
  auto it = reports_.find(subject);
  if (it == reports_.end()) return;
  it->second.erase(reporter);
  if (it->second.empty()) reports_.erase(it);
}

void FailureDetector::OnAnsweredElsewhere(const NodeId& subject, Instant when) {
  auto it = peers_.find(subject);
  if (it != peers_.end())
    it->second.answered_elsewhere = std::max(it->second.answered_elsewhere, when);
}

void FailureDetector::OnFailedAgain(const NodeId& subject) {
  auto it = peers_.find(subject);
  if (it != peers_.end()) it->second.answered_elsewhere = Instant::InfinitePast();
}

void FailureDetector::OnVoters(const std::vector<NodeId>& voters) {
  for (auto it = reports_.begin(); it != reports_.end();) {
    absl::erase_if(it->second, [&](const auto& report) {
      return !std::binary_search(voters.begin(), voters.end(), report.first);
    });
    it = it->second.empty() ? reports_.erase(it) : std::next(it);
  }
}

bool FailureDetector::Proves(const ClusterView& view, const FailNotice& notice) const {
  if (std::cmp_less(notice.reporters.size(), view.Quorum())) return false;
  int voters = 0;
  for (const NodeId& voter : view.voters()) {
    voters += std::binary_search(notice.reporters.begin(), notice.reporters.end(), voter) ? 1 : 0;
  }
  return voters >= view.Quorum();
}

bool FailureDetector::CrashEvidence(const Peer& peer, Instant now) const {
  return options_->crash_evidence && peer.broken && peer.refusals >= kRefusalsForEvidence &&
         now - peer.last_refusal >= options_->crash_evidence_grace;
}

bool FailureDetector::Silent(const Peer& peer, Instant now) const {
  return now - peer.heard >= options_->node_timeout && peer.ping_sent &&
         now - *peer.ping_sent >= options_->node_timeout / 4;
}

std::vector<NodeId> FailureDetector::Reporters(const ClusterView& view, const NodeId& subject,
                                               Instant now) const {
  std::vector<NodeId> reporters;
  auto it = reports_.find(subject);
  if (it == reports_.end()) return reporters;
  const absl::Duration validity = options_->ReportValidity();
  for (const auto& [reporter, at] : it->second) {
    if (now - at <= validity && view.IsVoter(reporter)) {
      reporters.push_back(reporter);
    }
  }
  return reporters;
}

// Gossip repeats a FAIL only now and then, so the report of an online voter counts at any age.
bool FailureDetector::MajorityMisses(const ClusterView& view, const NodeId& subject,
                                     Instant now) const {
  const auto reports = reports_.find(subject);
  const auto misses = [&](const NodeId& voter) {
    if (voter == view.self().id) return true;
    if (reports == reports_.end() || !reports->second.contains(voter)) return false;
    const NodeView* node = view.Find(voter);
    return (node != nullptr && node->health == Health::kOnline) ||
           now - reports->second.at(voter) <= options_->ReportValidity();
  };
  return std::ranges::count_if(view.voters(), misses) >= view.Quorum();
}

std::optional<HealthChanged> FailureDetector::Evaluate(const ClusterView& view,
                                                       const NodeId& subject, bool hold_fail,
                                                       Instant now) {
  auto it = peers_.find(subject);
  const NodeView* node = view.Find(subject);
  if (it == peers_.end() || node == nullptr) return std::nullopt;
  Peer& peer = it->second;
  HealthChanged change;
  change.id = subject;
  change.from = node->health;
  if (node->health == Health::kOnline) {
    const bool evidence = CrashEvidence(peer, now);
    if (!evidence && !Silent(peer, now)) return std::nullopt;
    change.to = Health::kPfail;
    change.cause = evidence ? HealthChanged::Cause::kCrashEvidence : HealthChanged::Cause::kSilence;
    return change;
  }
  const bool answers = !peer.ping_sent && peer.pong && !peer.broken;
  if (node->health == Health::kPfail) {
    if (answers) {
      change.to = Health::kOnline;
      change.cause = HealthChanged::Cause::kAnswered;
      return change;
    }
    const auto reports = reports_.find(subject);
    const size_t most = 1 + (reports == reports_.end() ? 0 : reports->second.size());
    if (std::cmp_less(most, view.Quorum())) return std::nullopt;
    change.reporters = Reporters(view, subject, now);
    if (view.IsVoter(view.self().id)) {
      change.reporters.insert(
          std::lower_bound(change.reporters.begin(), change.reporters.end(), view.self().id),
          view.self().id);
    }
    change.needed = view.Quorum();
    if (static_cast<int>(change.reporters.size()) < change.needed) return std::nullopt;
    change.to = Health::kFail;
    change.cause = HealthChanged::Cause::kReports;
    peer.failed_at = now;
    return change;
  }
  if (!peer.failed_at) peer.failed_at = now;
  if (hold_fail) return std::nullopt;
  if (answers && AnsweredSinceFail(subject)) {
    change.to = Health::kOnline;
    change.cause = HealthChanged::Cause::kAnswered;
  } else if (peer.answered_elsewhere > *peer.failed_at &&
             now - *peer.failed_at > options_->node_timeout &&
             !MajorityMisses(view, subject, now)) {
    change.to = Health::kPfail;
    change.cause = HealthChanged::Cause::kSilence;
  } else {
    return std::nullopt;
  }
  peer.failed_at.reset();
  return change;
}

void FailureDetector::OnFailedByNotice(const NodeId& subject, Instant now) {
  auto it = peers_.find(subject);
  if (it != peers_.end()) it->second.failed_at = now;
}

bool FailureDetector::AnsweredSinceFail(const NodeId& peer) const {
  auto it = peers_.find(peer);
  if (it == peers_.end() || !it->second.pong || !it->second.failed_at) return false;
  return *it->second.pong > *it->second.failed_at;
}

bool FailureDetector::HasClosed(const NodeId& peer) const {
  auto it = peers_.find(peer);
  return it != peers_.end() && options_->crash_evidence && it->second.refusals_since_close;
}

bool FailureDetector::ProcessGone(const NodeId& peer) const {
  auto it = peers_.find(peer);
  return it != peers_.end() && options_->crash_evidence &&
         it->second.refusals_since_close >= kRefusalsForEvidence;
}

absl::Duration FailureDetector::MayServeFor(const NodeId& peer, Instant now) const {
  auto it = peers_.find(peer);
  if (it == peers_.end()) return absl::ZeroDuration();
  if (ProcessGone(peer)) return absl::ZeroDuration();
  const Instant heard = std::max(it->second.heard, vote_taken_over_);
  return std::max(heard + options_->node_timeout - now, absl::ZeroDuration());
}

std::optional<Instant> FailureDetector::PingOutstandingSince(const NodeId& peer) const {
  auto it = peers_.find(peer);
  return it == peers_.end() ? std::nullopt : it->second.ping_sent;
}

std::optional<Instant> FailureDetector::LastPong(const NodeId& peer) const {
  auto it = peers_.find(peer);
  return it == peers_.end() ? std::nullopt : it->second.pong;
}

std::optional<Instant> FailureDetector::LastHeard(const NodeId& peer) const {
  auto it = peers_.find(peer);
  if (it == peers_.end()) return std::nullopt;
  return it->second.heard;
}

bool FailureDetector::IsConsistent(absl::FunctionRef<bool(const NodeId&)> known) const {
  const auto is_known = [known](const auto& entry) { return known(entry.first); };
  const auto is_listed = [this](const auto& entry) {
    return doubtful_.contains(entry.first) == entry.second.InDoubt();
  };
  return std::all_of(peers_.begin(), peers_.end(), is_known) &&
         std::all_of(peers_.begin(), peers_.end(), is_listed) &&
         std::all_of(reports_.begin(), reports_.end(), [&](const auto& entry) {
           return is_known(entry) &&
                  std::all_of(entry.second.begin(), entry.second.end(), is_known);
         });
}

}  // namespace clusterkit
