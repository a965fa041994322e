#include "bare_node/empty_shard.h"

#include <algorithm>
#include <vector>

#include "view/shard_leader.h"

namespace clusterkit {

std::optional<NodeId> EmptyShard::Advance(
    const ClusterView& view, bool expects_slots,
    absl::FunctionRef<std::optional<Instant>(const NodeId&)> claim_heard, Instant now) {
  if (!heir_) return std::nullopt;
  const NodeView& self = view.self();
  if (view.Find(heir_->id) == nullptr || view.PrimaryOf(self.shard) != nullptr) {
    heir_.reset();
    return std::nullopt;
  }
  const NodeView* primary = self.primary ? view.Find(*self.primary) : nullptr;
  if (primary != nullptr && primary->health != Health::kFail) {
    heir_->alone_since.reset();
    return std::nullopt;
  }
  if (!heir_->alone_since) heir_->alone_since = now;
  // The shard may have taken other slots, of which this node has not heard. Then their owner before
  // claims them no more, and nobody else does.
  const std::vector<const NodeView*>& owners = view.slot_owners();
  const bool all_claimed = view.slots().unclaimed().Empty() &&
                           std::all_of(owners.begin(), owners.end(), [&](const NodeView* owner) {
                             const std::optional<Instant> heard = claim_heard(owner->id);
                             return heard && *heard > *heir_->alone_since;
                           });
  if (expects_slots || !all_claimed) return std::nullopt;
  // The heir may have lost the slots since.
  const auto may_lead = [](const NodeView* node) {
    return node->slot_count > 0 && node->health == Health::kOnline;
  };
  const NodeView* leader = view.Find(LeaderOfShardOf(heir_->id, view));
  if (!may_lead(leader)) {
    const auto other = std::find_if(owners.begin(), owners.end(), may_lead);
    if (other == owners.end()) return std::nullopt;
    leader = *other;
  }
  heir_.reset();
  return leader->id;
}

}  // namespace clusterkit
