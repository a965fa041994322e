#include "service/replication/wake_ups.h"

#include <algorithm>

#include "service/wall_time.h"
#include "slots/slot_sets.h"

namespace clusterkit {
namespace {

constexpr absl::Duration kWakeBackOff = absl::Seconds(10);  // Of a slot whose wake-up has failed.

}  // namespace

bool WakeUps::IsDue(SlotId slot, uint64_t time) {
  if (time == 0 || !copy_.health().ok()) return false;
  if (copy_.machine().unasked().Contains(slot)) {
    const absl::StatusOr<absl::Time> next = copy_.machine().NextWake(slot);
    const auto rest = resting_.find(slot);
    schedule_.Set(slot, std::max(next.value_or(TimeOf(time) + kWakeBackOff),
                                 rest != resting_.end() ? rest->second : absl::InfinitePast()));
    if (!next.ok()) notices_.NoteFailure(slot, "NextWake", next.status());
  }
  return !schedule_.empty() && schedule_.IsDue(slot, TimeOf(time));
}

void WakeUps::BackOff(SlotId slot, uint64_t time) {
  copy_.machine().NextWake(slot).IgnoreError();
  schedule_.Set(slot, resting_[slot] = TimeOf(time) + kWakeBackOff);
}

void WakeUps::OnWoken(SlotId slot, uint64_t time, Instant now) {
  constexpr absl::Duration kLongestAtOneDeadline = absl::Minutes(1);
  if (!IsDue(slot, time)) {
    unfinished_.erase(slot);
    return;
  }
  const absl::Time deadline = schedule_.Of(slot);
  auto& [last, since] = unfinished_.try_emplace(slot, deadline, now).first->second;
  if (std::exchange(last, deadline) != deadline) since = now;
  if (now - since < kLongestAtOneDeadline) return;
  notices_.NoteFailure(slot, "Wake",
                       absl::InternalError("NextWake has told the same past time for a minute"));
  BackOff(slot, time);
}

void WakeUps::QueueDue(const SlotSet& owned, uint64_t time) {
  for (const SlotId slot : schedule_.Due(TimeOf(time))) Queue(slot);
  Common(copy_.machine().unasked(), owned).ForEach([this](SlotId slot) { Queue(slot); });
}

WakeUps::Queued WakeUps::Next() {
  const bool requested = has_requested() && (++taken_ % 4 != 0 || queue_.order.empty());
  return {(requested ? requested_ : queue_).Take(), requested};
}

void WakeUps::SlotQueue::Add(SlotId slot) {
  if (slots.Contains(slot)) return;
  slots.Add(slot);
  order.push_back(slot);
}

SlotId WakeUps::SlotQueue::Take() {
  const SlotId slot = order.front();
  order.pop_front();
  slots.Remove(slot);
  return slot;
}

}  // namespace clusterkit
