// Which slots of a leader are due to be woken, and in which order.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_UPS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_UPS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <utility>

#include "service/replication/leader_notices.h"
#include "service/replication/wake_schedule.h"

namespace clusterkit {

// Times are those of log entries, in microseconds. Thread-compatible.
class WakeUps {
 public:
  // Both outlive this.
  WakeUps(ShardCopy& copy, LeaderNotices& notices) : copy_(copy), notices_(notices) {}

  bool IsDue(SlotId slot, uint64_t time);
  // The wake-up has failed, or must not be tried, so the slot is not due for a while.
  void Rest(SlotId slot, uint64_t time);
  // The log ends with a wake-up.
  void OnWritten() { last_entry_ = copy_.log().end().offset; }
  uint64_t last_entry() const { return last_entry_; }
  void OnWoken(SlotId slot, uint64_t time, Instant now);
  // One wake-up has left the slot due.
  bool IsUnfinished(SlotId slot) const { return unfinished_.contains(slot); }

  // Requests may have only a few slots woken between two commits. False: that is one too many.
  bool CountForRequest() { return ++for_requests_ <= 16; }
  void OnCommit() { for_requests_ = 0; }

  // The queue has the slots that may be due.
  void Queue(SlotId slot);
  void QueueDue(const SlotSet& owned, uint64_t time);
  bool has_queued() const { return !queue_.empty(); }
  SlotId Next();  // REQUIRES: has_queued().
  void ClearQueue() {
    queue_.clear();
    queued_ = SlotSet();
  }

 private:
  ShardCopy& copy_;
  LeaderNotices& notices_;
  WakeSchedule schedule_;
  std::map<SlotId, absl::Time> resting_;  // Until when, after their last failed wake-up.
  std::deque<SlotId> queue_;
  SlotSet queued_;  // The same slots.
  // Of slots that are due after a wake-up: the deadline, and since when it has been the same.
  std::map<SlotId, std::pair<absl::Time, Instant>> unfinished_;
  int for_requests_ = 0;
  uint64_t last_entry_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_WAKE_UPS_H_
