// Where the latest state of a member's slots is.
//
// State is valid only under the token of the last process that has served its slot. A member cannot
// tell that from its own history, because it may have slept through another owner. So the metadata
// carries the word from each owner to the next. A member that releases slots reports their Origin.
// The controller keeps that while the slots are free, and enters it among the arrivals of their
// next owner. A member that has not touched a slot's state passes on the origin that it was given.
//
// A member that fails reports nothing. The controller then names the tenure that it has ended, by
// which only that same process can recognize its state if it gets the slots back.
//
// Model: verification/custody.pml.

#ifndef CLUSTERKIT_GROUP_CUSTODY_H_
#define CLUSTERKIT_GROUP_CUSTODY_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/slot.h"
#include "metadata/content.h"

namespace clusterkit {

// Thread-compatible.
class Custody {
 public:
  struct Entry {
    metadata::Origin from;
    bool here = false;      // This process has the state, which is empty if the token is zero.
    bool released = false;  // The member may have told the controller of this entry.
    uint64_t tenure = 0;    // In which the entry was last known to be true.
    friend auto operator<=>(const Entry&, const Entry&) = default;
  };

  // Takes in a version of this member's shard, which is null unless it is that of this process.
  // `held` has the slots that the member has served without a break.
  void Follow(const metadata::ShardDescriptor* shard, const SlotSet& held);
  // These slots of the shard are to be gained, so no release of them can take effect any more.
  void Reclaim(const SlotSet& slots);
  // The member gives up these slots of its shard.
  void Release(const SlotSet& slots);
  // What the controller is to know of those of these slots that are released.
  std::vector<metadata::Succession> Successions(const NodeId& self, const SlotSet& slots) const;

  void Set(const SlotSet& slots, const metadata::Origin& from, bool here);
  void Change(const SlotSet& slots, absl::FunctionRef<void(Entry&)> change);
  // The state of these slots is gone, wherever it was.
  void Lose(const SlotSet& slots);
  void Forget(const SlotSet& slots);

  SlotSet Where(absl::FunctionRef<bool(const Entry&)> holds) const;
  SlotSet All() const {
    return Where([](const Entry& /*any*/) { return true; });
  }
  const std::map<Entry, SlotSet>& entries() const { return entries_; }  // No slot is in two.
  uint64_t tenure() const { return tenure_; }

 private:
  void ForgetOutdated(const SlotSet& slots);

  std::map<Entry, SlotSet> entries_;
  uint64_t tenure_ = 0;
  Epoch seen_;  // The arrivals up to this epoch are taken in.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_CUSTODY_H_
