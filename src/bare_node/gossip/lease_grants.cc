#include "bare_node/gossip/lease_grants.h"

#include <algorithm>

#include "bare_node/gossip/vote_ledger.h"
#include "clusterkit/failure_detector.h"

namespace clusterkit {

LeaseGrants::LeaseGrants(const BareParts& parts) : Part(parts), detector_(parts.detector) {}

void LeaseGrants::SupportAll() {
  for (const NodeId& peer : table_.Peers()) Support(peer);
}

bool LeaseGrants::Withholds(const KnownNode& node, const FailoverCoordinator& own) {
  if (node.health == Health::kFail || table_.slots().CountOf(node.id) == 0) return true;
  return own.Abstaining() || own.ledger().BlockedFor(node.shard, node.id, now_).has_value() ||
         PredecessorMayServe(node);
}

// Returns how long other nodes may still serve `slots`. The leases of all the shard's primaries
// count, because a primary may have been elected unknown to the candidate or to `primary`.
ShardServed LeaseGrants::ShardMayBeServedFor(const ShardId& shard, const NodeId& primary,
                                             absl::FunctionRef<SlotSet()> slots) {
  ShardServed served;
  if (primary != table_.self_id()) served.by_primary = detector_.MayServeFor(primary, now_);
  View();
  for (const NodeView* other : table_.NodesOf(shard)) {
    if (other->role != Role::kPrimary || other->id == primary || other->id == table_.self_id())
      continue;
    // An operator can leave a shard with two primaries, each with slots of its own.
    const PeerFacts& said = table_.facts(other->id);
    const bool claims_others = said.claims_slots && said.claim &&
                               said.settled_epoch == other->config_epoch &&
                               !said.claim->Intersects(slots());
    if (!claims_others) served.by_others = std::max(served.by_others, SupportLastsFor(other->id));
  }
  return served;
}

// Returns whether the primary that `node` replaced may still serve under a lease that this node
// supported. A shard's old lease must end before a new lease begins.
bool LeaseGrants::PredecessorMayServe(const KnownNode& node) {
  // A new voter stops abstaining only when a majority has confirmed that the old lease is over.
  const PeerFacts& said = table_.facts(node.id);
  if (node.voting == Voting::kWithSlots && said.claims_slots && !said.abstaining) return false;
  View();
  for (const NodeView* other : table_.NodesOf(node.shard)) {
    if (other->role != Role::kPrimary || IsOwner(*other) || other->id == table_.self_id()) continue;
    if (SupportLastsFor(other->id) > absl::ZeroDuration()) return true;
  }
  return false;
}

// Returns how long this node's support lets a possibly replaced primary go on serving.
absl::Duration LeaseGrants::SupportLastsFor(const NodeId& primary) {
  const PeerFacts& facts = table_.facts(primary);
  // A node that last spoke as a replica may have been elected since, so its word proves nothing.
  const bool knows = facts.heard && facts.role == Role::kPrimary && !facts.claims_slots;
  if (knows || detector_.ProcessGone(primary)) return absl::ZeroDuration();
  return std::max(facts.supported + SurelyOver(options_.ServeLease()) - now_, absl::ZeroDuration());
}

}  // namespace clusterkit
