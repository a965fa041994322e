// What an engine wants done, in the one form that the core carries out.

#ifndef CLUSTERKIT_MEMBERSHIP_EFFECTS_H_
#define CLUSTERKIT_MEMBERSHIP_EFFECTS_H_

#include <utility>
#include <vector>

#include "clusterkit/event.h"
#include "clusterkit/message.h"
#include "clusterkit/types.h"

namespace clusterkit {

// A decision that has more to tell derives from this.
struct Effects {
  std::vector<Event> events = {};  // For the host, in this order.
  std::vector<std::pair<NodeId, MessageBody>> messages = {};
  std::vector<NodeId> pings = {};
  bool save_first = false;  // The host hears of the events only when the state is durable.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_EFFECTS_H_
