// Which slots of a leader are due to be woken, and in which order.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_UPS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_UPS_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "service/replication/leader_notices.h"

namespace clusterkit {

// When the slots of a leader are to be woken.
//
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

// Times are those of log entries, in microseconds. Thread-compatible.
class WakeUps {
 public:
  // Each copy repeats a wake-up, and each request waits for the commit of those before it. So
  // slots for which no request waits are woken only this long for each commit.
  static constexpr absl::Duration kTimePerCommit = absl::Microseconds(500);
  // Under overload the waiting writes take all room that a commit makes. So this many queued
  // wake-ups, which carry no data, go into each commit without room.
  static constexpr int kWithoutRoom = 16;

  // Both outlive this.
  WakeUps(ShardCopy& copy, LeaderNotices& notices) : copy_(copy), notices_(notices) {}

  bool empty() const { return schedule_.empty() && !has_queued(); }
  bool IsDue(SlotId slot, uint64_t time);
  // The wake-up has failed, or must not be tried, so the slot is not due for a while.
  void BackOff(SlotId slot, uint64_t time);
  // The log ends with a wake-up.
  void OnWritten() { last_entry_ = copy_.log().end().offset; }
  uint64_t last_entry() const { return last_entry_; }
  void OnWoken(SlotId slot, uint64_t time, Instant now);
  // One wake-up has left the slot due.
  bool IsUnfinished(SlotId slot) const { return unfinished_.contains(slot); }

  // Requests have as much time to wake their slots at once, for sixteen slots at most.
  bool HasTimeForRequest() const { return for_requests_ < kTimePerCommit; }
  void OnWokenForRequest(absl::Duration took) {
    for_requests_ += std::max(took, kTimePerCommit / 16);
  }
  void OnCommit() { for_requests_ = absl::ZeroDuration(); }

  // The queue has the slots that may be due. Those for which a request waits get three of four
  // places.
  void Queue(SlotId slot) { queue_.Add(slot); }
  void QueueForRequest(SlotId slot) { requested_.Add(slot); }
  void QueueDue(const SlotSet& owned, uint64_t time);
  bool has_requested() const { return !requested_.order.empty(); }
  bool has_queued() const { return has_requested() || !queue_.order.empty(); }
  struct Queued {
    SlotId slot;
    bool requested;
  };
  Queued Next();  // REQUIRES: has_queued().
  // The queue goes on when the log is committed up to its last wake-up.
  void OnWokenFromQueue() { queue_awaits_ = last_entry_; }
  bool MayGoOn(uint64_t commit_index) const { return queue_awaits_ <= commit_index; }
  void ClearQueue() { queue_ = requested_ = {}; }

 private:
  // Has each slot once.
  struct SlotQueue {
    void Add(SlotId slot);
    SlotId Take();
    std::deque<SlotId> order;
    SlotSet slots;
  };

  ShardCopy& copy_;
  LeaderNotices& notices_;
  WakeSchedule schedule_;
  std::map<SlotId, absl::Time> resting_;  // Until when, after their last failed wake-up.
  SlotQueue queue_, requested_;
  // Of slots that are due after a wake-up: the deadline, and since when it has been the same.
  std::map<SlotId, std::pair<absl::Time, Instant>> unfinished_;
  absl::Duration for_requests_;
  uint64_t last_entry_ = 0, queue_awaits_ = 0, taken_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_UPS_H_
