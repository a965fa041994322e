#include "controller/placement/plan.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "controller/placement/draft_layout.h"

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
  absl::StatusOr<DraftLayout> draft = DraftLayout::Make(layout, policy);
  if (!draft.ok()) return draft.status();
  Plan plan;
  plan.findings = FindingsOf(*draft);
  if (!policy.paused) {
    const bool repaired = Repair(*draft);
    ClearAway(*draft);
    if (repaired && SpreadCopies(*draft) && SplitShards(*draft)) BalanceCopies(*draft);
    RelieveLastResorts(*draft);
    BalanceRequests(*draft);
    BalancePrimaries(*draft);
  }
  plan.steps = std::move(draft->steps);
  plan.moves = draft->moves;
  if (policy.bytes_per_second > 0) {
    const auto moves = static_cast<uint64_t>(std::max(plan.moves, 1));
    plan.bytes_per_second_per_move = std::max<uint64_t>(policy.bytes_per_second / moves, 1);
  }
  plan.ask_again_after = UntilNextDeadline(layout, policy);
  return plan;
}

}  // namespace clusterkit::placement
