// Arithmetic on sets of slots.

#ifndef CLUSTERKIT_SLOTS_SLOT_SETS_H_
#define CLUSTERKIT_SLOTS_SLOT_SETS_H_

#include "clusterkit/slot.h"

namespace clusterkit {

// The slots that are in both sets.
inline SlotSet Common(const SlotSet& a, const SlotSet& b) {
  SlotSet both = a, only_a = a;
  only_a.Remove(b);
  both.Remove(only_a);
  return both;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SLOTS_SLOT_SETS_H_
