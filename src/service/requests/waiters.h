// The reads that wait at a leader until their answer changes.

#ifndef CLUSTERKIT_SRC_SERVICE_REQUESTS_WAITERS_H_
#define CLUSTERKIT_SRC_SERVICE_REQUESTS_WAITERS_H_

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/slot.h"
#include "service/requests/replies.h"
#include "service/requests/request.h"

namespace clusterkit {

// Reads with the same slot, query and answer form a group, which costs one query for each change,
// and one reply. Whatever is out of the ordinary ends in a refusal, upon which the client asks
// anew.
//
// Thread-compatible. ClientGateway keeps the limits.
class Waiters {
 public:
  struct Waiter {
    std::function<void(const Outcome&)> done;
    Instant until;
    Caller caller;
  };
  using Group = std::vector<Waiter>;

  explicit Waiters(Replies& replies) : replies_(replies) {}  // `replies` outlives this.

  // REQUIRES: the slot's present answer is `read.until_not`.
  void Add(Request& request, WaitingRead& read);
  void OnChange(SlotId slot) {
    if (waited_.Contains(slot)) MarkStale(slot);
  }
  // The slot's groups cannot be reviewed now, and are stale again from the next Tick() on.
  void Postpone(SlotId slot) { postponed_.Add(slot); }
  bool empty() const { return slots_.empty(); }
  // Whether some group has not seen the last change of its slot.
  bool has_stale() const { return !stale_.empty(); }
  // Shows one such group to `review`, which keeps the group waiting unless it calls Join() or
  // Refuse(). Slots take turns. REQUIRES: has_stale().
  void ReviewNext(absl::FunctionRef<void(SlotId slot, const std::string& query,
                                         const std::string& answer, Group& group)>
                      review);
  // Empties the group, and returns one callback for all its reads.
  static Service::Done Join(Group& group);
  void Refuse(Group& group, const char* why);

  void RefuseAllBut(const SlotSet& served, const char* why);
  // Answers the reads whose time is up, or whose caller has cancelled them.
  void Tick(Instant now);

 private:
  using Groups = std::map<std::pair<std::string, std::string>, Group>;  // By query and answer.
  struct Slot {
    Groups current, stale;
    bool queued = false;
    bool changed_again = false;  // So `current` is stale, too, and has its turn after `stale`.
  };
  using Slots = std::map<SlotId, Slot>;

  void MarkStale(SlotId slot);
  void EraseIfUnused(Slots::iterator slot);

  Replies& replies_;
  Slots slots_;
  SlotSet waited_;  // The same slots.
  SlotSet postponed_;
  std::deque<Slots::iterator> stale_;
  Instant expire_at_ = Instant::InfiniteFuture();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REQUESTS_WAITERS_H_
