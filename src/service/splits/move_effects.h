// What is to be done for slots that move.

#ifndef CLUSTERKIT_SERVICE_SPLITS_MOVE_EFFECTS_H_
#define CLUSTERKIT_SERVICE_SPLITS_MOVE_EFFECTS_H_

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
  std::optional<SlotSet> claim;  // This shard's log owns them, and the cluster does not know it.

  bool empty() const { return hang_up.empty() && dial.empty() && send.empty() && !claim; }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SPLITS_MOVE_EFFECTS_H_
