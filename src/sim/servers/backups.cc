#include "sim/servers/backups.h"

#include <memory>
#include <string>

#include "base/status_macros.h"
#include "service/copy/slot_pieces.h"
#include "sim/ballast.h"
#include "sim/servers/load.h"

namespace clusterkit::sim {

InitialData Backups::Named(std::string_view name) const {
  if (name == "none") return {};
  const uint64_t bytes = name == "right" ? bytes_ : bytes_ / 2;
  const std::shared_ptr<StateMachine> saved = OpenFresh(make_, ShardId());
  for (const SlotId slot : Load::UsualSlots())
    saved->Apply({slot, WithBallast::Record(bytes, 0), {}}).IgnoreError();
  const auto pieces = [saved](SlotId slot) -> StateMachine::Pieces {
    return [saved, next = saved->Copy(slot)]() mutable -> absl::StatusOr<std::string> {
      CLUSTERKIT_ASSIGN_OR_RETURN(std::string piece, next());
      if (!piece.empty()) piece += kEndsData;
      return piece;
    };
  };
  return {.id = bytes, .pieces = pieces};
}

}  // namespace clusterkit::sim
