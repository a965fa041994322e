// When the slots of a leader are to be woken.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_SCHEDULE_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_SCHEDULE_H_

#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"

namespace clusterkit {

// The state machine owns these times, and keeps them with its data. This is only an index of its
// answers, so nothing here has to be saved, copied or moved.
//
// Thread-compatible.
class WakeSchedule {
 public:
  void Set(SlotId slot, absl::Time time) {
    if (empty() && time == absl::InfiniteFuture()) return;
    if (const auto known = times_.find(slot); known != times_.end()) {
      if (known->second == time) return;
      by_time_.erase({known->second, slot});
      times_.erase(known);
    }
    if (time == absl::InfiniteFuture()) return;
    times_.emplace(slot, time);
    by_time_.emplace(time, slot);
  }

  bool empty() const { return times_.empty(); }
  absl::Time Of(SlotId slot) const { return times_.at(slot); }  // REQUIRES: the slot has a time.
  bool IsDue(SlotId slot, absl::Time now) const {
    const auto known = times_.find(slot);
    return known != times_.end() && known->second <= now;
  }
  // The earliest first.
  std::vector<SlotId> Due(absl::Time now) const {
    std::vector<SlotId> due;
    for (auto next = by_time_.begin(); next != by_time_.end() && next->first <= now; ++next)
      due.push_back(next->second);
    return due;
  }

 private:
  absl::btree_map<SlotId, absl::Time> times_;
  absl::btree_set<std::pair<absl::Time, SlotId>> by_time_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_SCHEDULE_H_
