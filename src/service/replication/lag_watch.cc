#include "service/replication/lag_watch.h"

#include <algorithm>
#include <utility>

#include "clusterkit/service/service.h"

namespace clusterkit {

uint64_t LagWatch::LastOffsetOf(const NodeId& node) const {
  const auto found = std::ranges::find(last_, node, &Copy::node);
  return found == last_.end() ? 0 : found->offset;
}

void LagWatch::Advance(const Situation& situation, record::Holdups& holdups) {
  const Instant now = situation.now;
  // Confirmations may have waited for this process, and the order of their reading means nothing.
  if (now - std::exchange(advanced_, now) > 2 * Service::kTick) timed_.reset();
  absl::Duration overdue = -absl::InfiniteDuration();
  if (timed_ && timed_->paced)
    overdue = now - timed_->written - 3 * (*timed_->paced - timed_->written) - holdups.slow_after();
  if (overdue > absl::ZeroDuration() && timed_->punctual.empty()) {
    for (const Copy& copy : last_) {
      if (copy.awaited && copy.offset >= timed_->offset) timed_->punctual.push_back(copy.node);
    }
  }

  int have = 0;
  bool waits = false, crawls = false;
  for (const Copy& copy : situation.copies) {
    const uint64_t before = LastOffsetOf(copy.node);
    if (copy.awaited && overdue > absl::ZeroDuration() && before < timed_->offset)
      holdups.OnLate(copy.node, timed_->punctual, *timed_->paced, now);
    if (copy.offset > before) holdups.OnProgress(copy.node, now, situation.overloaded);
    if (!copy.awaited || !timed_) continue;
    const bool has = copy.offset >= timed_->offset;
    have += has ? 1 : 0;
    waits = waits || !has;
    crawls = crawls || (!has && copy.offset > before && timed_->paced &&
                        (situation.backlogged || copy.enters));
  }
  last_.assign(situation.copies.begin(), situation.copies.end());

  if (!waits || crawls || overdue > holdups.longest_standstill()) timed_.reset();
  if (timed_ && !timed_->paced && have >= situation.needed) timed_->paced = now;
  // Only a new entry has an age that is known.
  if (std::exchange(end_, situation.end) < situation.end && !timed_) timed_ = {situation.end, now};
}

}  // namespace clusterkit
