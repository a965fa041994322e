// Which slots have changed since a given entry, without the entries themselves.

#ifndef CLUSTERKIT_SERVICE_STORAGE_CHANGED_SLOTS_H_
#define CLUSTERKIT_SERVICE_STORAGE_CHANGED_SLOTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/slot.h"

namespace clusterkit {

// Two copies with a common entry differ only in the slots that either has changed since. So a
// snapshot between them needs those slots alone.
//
// For one thread at a time.
class ChangedSlots {
 public:
  // Forgets all changes. Those after `floor` will be noted.
  void Restart(uint64_t floor);
  // The entry at `offset`, which is above all noted before, has changed `slot`.
  void Note(SlotId slot, uint64_t offset);
  // Empty: changes that long ago are not known.
  std::optional<SlotSet> After(uint64_t offset) const;
  // Also true if that is not known.
  bool HasChanged(SlotId slot, uint64_t after) const {
    return after < floor_ || (!changed_at_.empty() && changed_at_[slot.value] > after);
  }

  // --- The recent changes: those that a failover may take back ---------------------------------
  // The entries up to `offset` are committed.
  void Commit(uint64_t offset);
  // The changes after this offset are the recent ones.
  uint64_t recent_from() const { return recent_from_; }
  // Their slots, as DecodeSlots() reads them. Each bookmark holds this text, so it is extended and
  // not made anew. A copy in memory never asks for it.
  std::string_view recent() const;

 private:
  uint64_t floor_ = 0, recent_from_ = 0;
  std::vector<uint64_t> changed_at_;  // By slot. Empty until the first change.
  std::vector<SlotId> recent_;
  mutable std::string recent_text_;
  mutable size_t in_text_ = 0;  // So many of `recent_`.
};

// Two bytes for each slot, the high one first; from 1,024 slots on a bitmap of 2,048 bytes.
std::string EncodeSlots(const SlotSet& slots);
// Empty: the text is malformed.
std::optional<SlotSet> DecodeSlots(std::string_view text);

// The first slot of the set from `from` on, or kSlotCount.
uint32_t NextSlotOf(const SlotSet& slots, uint32_t from);
// The slots from `from` on, which may be kSlotCount.
SlotSet SlotsFrom(uint32_t from);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_CHANGED_SLOTS_H_
