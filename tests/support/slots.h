// Short words for slots.

#ifndef CLUSTERKIT_TESTS_SUPPORT_SLOTS_H_
#define CLUSTERKIT_TESTS_SUPPORT_SLOTS_H_

#include <cstdint>

#include "clusterkit/cluster_view.h"
#include "clusterkit/slot.h"
#include "support/view_builder.h"

namespace clusterkit {

inline SlotId S(int slot) { return SlotId{static_cast<uint16_t>(slot)}; }
inline SlotSet Slots(int first, int last) { return SlotSet::Of({S(first), S(last)}); }

// On the way to node 2, and from there.
inline const OpenSlots::Mark kTo2{SlotMigration::kExporting, TestNode(2)};
inline const OpenSlots::Mark kFrom2{SlotMigration::kImporting, TestNode(2)};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SUPPORT_SLOTS_H_
