// The slots that the cluster ascribes to this node.

#ifndef CLUSTERKIT_SRC_SERVICE_MOVES_OWNED_SLOTS_H_
#define CLUSTERKIT_SRC_SERVICE_MOVES_OWNED_SLOTS_H_

#include <cstdint>
#include <utility>

#include "clusterkit/cluster_view.h"
#include "clusterkit/slot.h"

namespace clusterkit {

// A view finds them by a look at all slots, which is too much for each slot that moves.
class OwnedSlots {
 public:
  // The result is valid until the next call.
  const SlotSet& In(const ClusterView& view) {
    if (std::exchange(version_, view.version()) != view.version()) {
      slots_ = view.slots().SlotsOf(view.self().id);
    }
    return slots_;
  }

 private:
  uint64_t version_ = 0;
  SlotSet slots_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_MOVES_OWNED_SLOTS_H_
