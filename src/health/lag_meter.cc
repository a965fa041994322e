#include "health/lag_meter.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace clusterkit::health {

int LagMeter::QuorumOf(const Situation& situation) {
  return std::max(situation.min_copies, situation.copies.size() > 2 ? 2 : 1);
}

// After a pause of this process the confirmations are read in any order, so the wait begins anew.
bool LagMeter::NoteQuorum(Entry& entry, const Situation& situation) {
  if (entry.quorum_at) {
    entry.quorum_at = std::max(*entry.quorum_at, situation.resumed);
    return false;
  }
  const auto has_it = [&](const Copy& copy) { return copy.offset >= entry.offset; };
  if (std::ranges::count_if(situation.copies, has_it) < QuorumOf(situation)) return false;
  entry.quorum_at = situation.now;
  return true;
}

void LagMeter::Advance(const Situation& situation, LagScores& scores) {
  if (situation.end != newest_.offset) newest_ = {situation.end, situation.now};
  NoteQuorum(newest_, situation);
  tracks_.resize(situation.copies.size());
  bool sampled = false;
  for (size_t i = 0; i < tracks_.size(); ++i) {
    Track& track = tracks_[i];
    const Copy& copy = situation.copies[i];
    // A missing link says nothing of the node's other copies: this primary may have been replaced.
    const bool absent = copy.offset == 0;
    if (track.node != copy.node || absent) track = {copy.node, copy.offset, situation.now};
    if (absent) continue;
    if (track.entry && NoteQuorum(*track.entry, situation) && !std::exchange(sampled, true)) {
      const absl::Duration took = situation.now - track.entry->written;
      scores.OnJitter(absl::AbsDuration(took - std::exchange(quorum_took_, took)));
    }
    if (track.entry && Time(track, copy, situation, scores)) {
      track.entry.reset();
      track.punctual.clear();
    }
    if (copy.in_sync && !track.entry) track.catches_up = false;
    if (!track.entry && copy.offset < newest_.offset) track.entry = newest_;
  }
  for (size_t i = 0; i < tracks_.size(); ++i) {
    const uint64_t offset = situation.copies[i].offset;
    if (std::exchange(tracks_[i].offset, offset) < offset) tracks_[i].moved = situation.now;
  }
}

bool LagMeter::Time(Track& track, const Copy& copy, const Situation& situation,
                    LagScores& scores) const {
  const Entry& entry = *track.entry;
  const Instant now = situation.now, quorum_at = entry.quorum_at.value_or(now);
  const absl::Duration quorum_took = quorum_at - entry.written;
  const bool backlog = scores.overloaded() || ((situation.backlogged || track.catches_up) &&
                                               !scores.IsOnProbation(copy.node));
  const Instant still_since = std::max(quorum_at, track.moved);
  const Instant since = backlog ? still_since : std::max(quorum_at, track.linked);
  const bool stalled = now - still_since >= scores.stall_limit() + quorum_took;
  // Of two copies, one is always the later one.
  const bool overdue =
      stalled || (QuorumOf(situation) > 1 && now - since > scores.Margin(quorum_took, backlog));
  if (overdue) {
    scores.OnOverdue(copy.node, since, stalled, now);
    track.catches_up = track.catches_up || now - since >= scores.accident();
  }
  if (overdue && track.punctual.empty()) {
    for (const Track& other : tracks_) {
      if (other.offset >= entry.offset) track.punctual.push_back(other.node);
    }
  }
  if (copy.offset < entry.offset && !(backlog && copy.offset > track.offset)) return false;
  if (track.punctual.empty()) {
    scores.OnArrivedInTime(copy.node, now);
  } else {
    scores.OnArrivedLate(copy.node, now - std::max(entry.written, track.linked), track.punctual,
                         now);
  }
  return true;
}

}  // namespace clusterkit::health
