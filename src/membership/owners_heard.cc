#include "membership/owners_heard.h"

#include <optional>

namespace clusterkit {

bool HeardFromAllOwners(Instant after, const ClusterView& view, const NodeTable& table) {
  for (const auto& node : view.nodes()) {
    if (node->id == view.self().id || node->slot_count == 0) continue;
    const std::optional<Instant> heard = table.facts(node->id).claim_heard;
    if (heard && *heard > after) continue;
    if (node->health != Health::kFail) return false;
    for (const auto& heir : view.nodes()) {
      if (heir->primary == node->id && heir->health == Health::kOnline) return false;
    }
  }
  return true;
}

}  // namespace clusterkit
