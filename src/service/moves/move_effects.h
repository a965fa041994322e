// What is to be done for slots that move.

#ifndef CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_EFFECTS_H_
#define CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_EFFECTS_H_

#include <optional>
#include <utility>
#include <vector>

#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "service/replication/message.h"

namespace clusterkit {

struct MoveEffects {
  struct Dial {
    LinkId link;
    Endpoint to;
  };
  std::vector<LinkId> hang_up;
  std::vector<Dial> dial;
  std::vector<std::pair<LinkId, CopyMessage>> send;
  // The view is to show that these slots are on their way; see Node::BeginExport. Nothing is
  // handed off before it does.
  std::vector<std::pair<SlotSet, NodeId>> mark;
  std::vector<SlotId> unmark;    // They stay.
  std::optional<SlotSet> claim;  // This shard's log owns them, and the cluster does not know it.
  std::vector<SlotId> seize;     // They come back from a lost shard that has taken them.

  bool empty() const {
    return hang_up.empty() && dial.empty() && send.empty() && mark.empty() && unmark.empty() &&
           !claim && seize.empty();
  }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_EFFECTS_H_
