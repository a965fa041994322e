#include "engine/placement/plan.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "engine/placement/board.h"

namespace clusterkit::placement {
namespace {

absl::Duration UntilNextDeadline(const Layout& layout, const Policy& policy) {
  absl::Duration least = absl::InfiniteDuration();
  for (const Member& node : layout.nodes) {
    if (node.since < policy.node_timeout) {
      least = std::min(least, policy.node_timeout - node.since);
    } else if (!node.online && node.since < policy.replace_after) {
      least = std::min(least, policy.replace_after - node.since);
    }
  }
  return least;
}

}  // namespace

absl::StatusOr<Plan> NextSteps(const Layout& layout, const Policy& policy) {
  absl::StatusOr<Board> board = Board::Make(layout, policy);
  if (!board.ok()) return board.status();
  Plan plan;
  plan.findings = FindingsOf(*board);
  if (!policy.paused) {
    const bool repaired = Repair(*board);
    ClearAway(*board);
    if (repaired && SpreadCopies(*board) && SplitShards(*board)) BalanceCopies(*board);
    RelieveLastResorts(*board);
    BalanceRequests(*board);
    BalancePrimaries(*board);
  }
  plan.steps = std::move(board->steps);
  plan.moves = board->moves;
  if (policy.bytes_per_second > 0) {
    const auto moves = static_cast<uint64_t>(std::max(plan.moves, 1));
    plan.bytes_per_second_per_move = std::max<uint64_t>(policy.bytes_per_second / moves, 1);
  }
  plan.ask_again_after = UntilNextDeadline(layout, policy);
  return plan;
}

}  // namespace clusterkit::placement
