// How old the data of a replica may be, if a slot is not to go back in time for this client.

#ifndef CLUSTERKIT_SRC_CLIENT_CORE_LAST_ANSWERS_H_
#define CLUSTERKIT_SRC_CLIENT_CORE_LAST_ANSWERS_H_

#include <algorithm>
#include <cstdint>

#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "model/by_slot.h"

namespace clusterkit::client {

// Data that is younger than an answer has all that the answer showed, in whichever shard and term.
// The answers on one link need no such care, since the data of one process only advances.
class LastAnswers {
 public:
  void Note(SlotId slot, LinkId link, Instant now) {
    Slot& last = slots_[slot];
    if (last.link != link) last = {.link = link, .elsewhere = last.at};
    last.at = now;
  }
  // A read that was sent at `sent` has been answered on the link of the slot's last answer. So that
  // link's data has all that the client had seen before.
  void NoteCaughtUp(SlotId slot, Instant sent) { slots_[slot].caught_up = sent; }
  void NoteAll(Instant now) { all_ = now; }

  absl::Duration MaxAge(SlotId slot, LinkId link, Instant now) {
    const Slot& last = slots_[slot];
    const bool same = last.link == link;
    const Instant seen = std::max(all_, same ? last.elsewhere : last.at);
    if (same && last.caught_up > seen) return absl::InfiniteDuration();
    // The replica measures the age, and its clock may be slower. chrony slews by up to a twelfth.
    return (now - seen) / 10 * 9;
  }

 private:
  struct Slot {
    LinkId link;
    Instant at = Instant::InfinitePast();
    Instant elsewhere = Instant::InfinitePast();  // The last answer on another link.
    Instant caught_up = Instant::InfinitePast();
  };

  BySlot<Slot> slots_;
  Instant all_ = Instant::InfinitePast();
};

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_SRC_CLIENT_CORE_LAST_ANSWERS_H_
