// How a group shares its slots. Pure functions; docs/groups.md has the rules in words.

#ifndef CLUSTERKIT_CONTROLLER_ASSIGNMENT_SHARES_H_
#define CLUSTERKIT_CONTROLLER_ASSIGNMENT_SHARES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "clusterkit/slot.h"
#include "slots/slot_runs.h"

namespace clusterkit::metadata {

// A member that takes slots, with those that it has and is not asked to release.
struct Share {
  uint64_t weight = 1;  // Above zero.
  SlotRuns slots = {};
};
// The load of each slot, above zero. Empty: all slots count alike.
using SlotLoads = std::vector<double>;

// The slots that each member is to release, so that all come within one slot of their weight's
// share. No fewer would do.
std::vector<SlotRuns> Surplus(const std::vector<Share>& shares);

// The slots of `free` that each member gets. The members are to get those of `coming` later.
// REQUIRES: there is a member.
std::vector<SlotRuns> AssignFreeSlots(const std::vector<Share>& shares, const SlotSet& free,
                                      const SlotSet& coming, const SlotLoads& loads);

struct LoadPlan {
  // Beyond so many runs of slots in all, a move for load may not cut a run.
  static constexpr size_t kMostRuns = 8192;
  struct Move {
    size_t from = 0, to = 0;
    SlotRange slots;
  };
  std::vector<Move> moves;
  std::optional<SlotId> too_hot;  // The hottest slot, if it alone exceeds its owner's share.
};
// Has no moves while each member is between half of its share of the load and a fifth above it.
// REQUIRES: there is a member, and `loads` is not empty.
LoadPlan EvenOut(const std::vector<Share>& shares, const SlotLoads& loads);

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_ASSIGNMENT_SHARES_H_
