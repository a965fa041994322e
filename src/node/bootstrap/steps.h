// What a node that has no place in a cluster yet does next.

#ifndef CLUSTERKIT_SRC_NODE_BOOTSTRAP_STEPS_H_
#define CLUSTERKIT_SRC_NODE_BOOTSTRAP_STEPS_H_

#include <string>
#include <vector>

#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit {

struct WaitForOthers {
  std::string why = {};  // For an operator, if the wait lasts. May be empty.
};
struct MeetNodes {
  std::vector<Endpoint> buses;
  std::string why = {};  // As above.
};
struct TakeSlots {
  SlotSet slots;
};
struct FollowPrimary {
  NodeId primary;
};
struct HasItsPlace {};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_NODE_BOOTSTRAP_STEPS_H_
