#include "health/quick_detector.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>
#include <vector>

#include "health/running_clock.h"
#include "metadata/content.h"

namespace clusterkit::health {

void QuickDetector::SetVoters(std::vector<NodeId> voters, std::vector<NodeId> absent) {
  voters_ = std::move(voters);
  absent_ = std::move(absent);
  if (IsVoter(self_)) return;
  inquiries_.clear();
  round_trips_.clear();
}

QuickDetector::Decision QuickDetector::SetWatchers(std::vector<NodeId> watchers, Instant now) {
  Decision decision;
  if (watchers == watchers_) return decision;
  ExcuseOwnDelay(now);
  for (const NodeId& former : watchers_) {
    if (!std::ranges::binary_search(watchers, former))
      decision.probes.emplace_back(former, Probe{Probe::Kind::kLastBeat});
  }
  watchers_ = std::move(watchers);
  next_beat_ = watchers_.empty() ? Instant::InfiniteFuture() : now;
  PlanNext();
  return decision;
}

bool QuickDetector::IsVoter(const NodeId& node) const {
  return std::ranges::binary_search(voters_, node);
}

void QuickDetector::OnRoundTrip(const NodeId& peer, absl::Duration length) {
  if (!IsVoter(self_)) return;
  auto& last = round_trips_.try_emplace(peer, std::array{length, length}).first->second;
  last = {length, last[0]};
}

void QuickDetector::DropFailed(absl::FunctionRef<bool(const NodeId&)> failed) {
  absl::erase_if(inquiries_, [&](const auto& entry) { return failed(entry.first); });
  for (auto& [peer, watch] : watches_) {
    if (watch.alerts == 0 || !failed(peer)) continue;
    watch.due = Instant::InfiniteFuture();
    watch.alerts = 0;
  }
}

void QuickDetector::Untrack(const NodeId& peer) {
  watches_.erase(peer);
  inquiries_.erase(peer);
  round_trips_.erase(peer);
  std::erase(watchers_, peer);
}

void QuickDetector::ExcuseOwnDelay(Instant now) {
  const absl::Duration delay = RunningClock::PauseAfter(next_, now);
  if (delay == absl::ZeroDuration()) return;
  // What has arrived during the pause is read before anybody counts as silent. But timers that are
  // always a little late must not put a deadline off for ever.
  const auto put_off = [&](auto& wait) {
    wait.due = wait.due + delay;
    if (wait.due < now + kTick && (!std::exchange(wait.caught_up, true) || delay > kBeatInterval))
      wait.due = now + kTick;
  };
  for (auto& [peer, watch] : watches_) {
    put_off(watch);
    if (watch.beat) watch.beat = *watch.beat + delay;
  }
  for (auto& [subject, inquiry] : inquiries_) {
    put_off(inquiry);
    inquiry.alerted = inquiry.alerted + delay;
  }
  next_beat_ = std::max(next_beat_, now);
  next_inquiry_ = std::max(next_inquiry_, now);
  PlanNext();
}

// --- What peers say ------------------------------------------------------------------------------

QuickDetector::Decision QuickDetector::OnProbe(const NodeId& from, const Probe& probe,
                                               Instant now) {
  ExcuseOwnDelay(now);
  Decision decision;
  inquiries_.erase(from);
  switch (probe.kind) {
    case Probe::Kind::kBeat:
      OnBeat(from, now);
      break;
    case Probe::Kind::kBusy:
      if (watches_.contains(from)) OnBeat(from, now);
      break;
    case Probe::Kind::kLastBeat:
      watches_.erase(from);
      break;
    case Probe::Kind::kAlert:
      for (const NodeId& subject : probe.subjects) Inquire(subject, now, decision);
      break;
    case Probe::Kind::kQuestion:
      decision.probes.emplace_back(from, Probe{Probe::Kind::kAnswer});
      break;
    case Probe::Kind::kAnswer:
      break;
    case Probe::Kind::kVerdict:
      for (const NodeId& subject : probe.subjects) {
        const auto inquiry = inquiries_.find(subject);
        if (inquiry == inquiries_.end() || !IsVoter(from)) continue;
        inquiry->second.verdicts[from] = now;
        if (Conclude(subject, inquiry->second, now, decision)) inquiries_.erase(inquiry);
      }
      break;
  }
  PlanNext();
  return decision;
}

void QuickDetector::OnBeat(const NodeId& from, Instant now) {
  Watch& watch = watches_[from];
  if (watch.beat) watch.lateness.Add(now - *watch.beat - kBeatInterval, now);
  watch.beat = now;
  watch.due = now + kBeatInterval + kBeatMargin + watch.lateness.value();
  watch.alerts = 0;
  watch.caught_up = false;
}

void QuickDetector::Inquire(const NodeId& subject, Instant now, Decision& decision) {
  if (!IsVoter(self_) || subject == self_) return;
  const auto [found, added] = inquiries_.try_emplace(subject);
  Inquiry& inquiry = found->second;
  inquiry.alerted = now;
  if (!added) return;
  inquiry.timeout = kAnswerMargin;
  if (const auto trips = round_trips_.find(subject); trips != round_trips_.end())
    inquiry.timeout += 2 * std::min({trips->second[0], trips->second[1], kLongestLateness});
  inquiry.due = now + inquiry.timeout;
  inquiry.repeat = now + kBeatInterval;
  decision.probes.emplace_back(subject, Probe{Probe::Kind::kQuestion});
  next_inquiry_ = std::min(next_inquiry_, inquiry.repeat);
}

// --- Conclusions ---------------------------------------------------------------------------------

bool QuickDetector::HearsMajority(Instant now) const {
  const auto heard = [&](const NodeId& voter) {
    const auto watch = watches_.find(voter);
    return !std::ranges::binary_search(absent_, voter) &&
           (watch == watches_.end() || (watch->second.alerts == 0 && now < watch->second.due));
  };
  return 2 * static_cast<size_t>(std::ranges::count_if(voters_, heard)) > voters_.size();
}

bool QuickDetector::Conclude(const NodeId& subject, const Inquiry& inquiry, Instant now,
                             Decision& decision) {
  if (!inquiry.told || now < inquiry.due || !HearsMajority(now)) return false;
  std::vector<NodeId> missing;
  for (const NodeId& voter : voters_) {
    const auto verdict = inquiry.verdicts.find(voter);
    if (voter == self_ ||
        (verdict != inquiry.verdicts.end() && now - verdict->second < kVerdictValidity))
      missing.push_back(voter);
  }
  if (2 * missing.size() <= voters_.size()) return false;
  decision.failed.emplace_back(subject, std::move(missing));
  return true;
}

QuickDetector::Decision QuickDetector::Advance(Instant now) {
  Decision decision;
  if (now < next_) return decision;
  ExcuseOwnDelay(now);
  if (now >= next_beat_) {
    next_beat_ = now + kBeatInterval;
    for (const NodeId& watcher : watchers_) decision.probes.emplace_back(watcher, Probe());
  }
  AdvanceWatches(now, decision);
  if (now >= next_inquiry_) AdvanceInquiries(now, decision);
  PlanNext();
  return decision;
}

void QuickDetector::AdvanceWatches(Instant now, Decision& decision) {
  Probe alert{Probe::Kind::kAlert};
  for (auto& [peer, watch] : watches_) {
    if (now < watch.due) continue;
    watch.due = now + kBeatInterval;
    ++watch.alerts;
    alert.subjects.push_back(peer);
    Inquire(peer, now, decision);
  }
  absl::erase_if(watches_, [](const auto& entry) { return entry.second.alerts >= kMostAlerts; });
  TellVoters(std::move(alert), decision);
}

void QuickDetector::AdvanceInquiries(Instant now, Decision& decision) {
  const bool hears_majority = HearsMajority(now);
  Probe verdict{Probe::Kind::kVerdict};
  Instant next = Instant::InfiniteFuture();
  for (auto entry = inquiries_.begin(); entry != inquiries_.end();) {
    auto& [subject, inquiry] = *entry;
    if (now - inquiry.alerted >= kVerdictValidity) {  // The watchers hear the node again.
      entry = inquiries_.erase(entry);
      continue;
    }
    const bool repeats = now >= inquiry.repeat;
    if (repeats) {
      inquiry.repeat = now + kBeatInterval;
      decision.probes.emplace_back(subject, Probe{Probe::Kind::kQuestion});
    }
    if (!hears_majority) inquiry.due = std::max(inquiry.due, inquiry.repeat + inquiry.timeout);
    const bool missed = now >= inquiry.due;
    const bool told = std::exchange(inquiry.told, missed);
    if (missed && (repeats || !told)) verdict.subjects.push_back(subject);
    next = std::min(next, missed ? inquiry.repeat : std::min(inquiry.repeat, inquiry.due));
    entry = Conclude(subject, inquiry, now, decision) ? inquiries_.erase(entry) : std::next(entry);
  }
  next_inquiry_ = std::max(next, now + kInquiryStep);
  TellVoters(std::move(verdict), decision);
}

void QuickDetector::TellVoters(Probe probe, Decision& decision) const {
  if (probe.subjects.empty()) return;
  if (probe.subjects.size() > metadata::kMaxMembers) probe.subjects.resize(metadata::kMaxMembers);
  for (const NodeId& voter : voters_) {
    if (voter != self_) decision.probes.emplace_back(voter, probe);
  }
}

void QuickDetector::PlanNext() {
  next_ = std::min(next_beat_, next_inquiry_);
  for (const auto& [peer, watch] : watches_) next_ = std::min(next_, watch.due);
}

}  // namespace clusterkit::health
