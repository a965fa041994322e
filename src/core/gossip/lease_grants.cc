#include "core/gossip/lease_grants.h"

#include <algorithm>

#include "clusterkit/failure_detector.h"

namespace clusterkit {

LeaseGrants::LeaseGrants(const Platform& platform) : Part(platform), detector_(platform.detector) {}

void LeaseGrants::SupportAll() {
  for (const NodeId& peer : table_.Peers()) Support(peer);
}

bool LeaseGrants::Withholds(const KnownNode& node, const FailoverCoordinator& own) {
  if (node.health == Health::kFail || table_.slots().CountOf(node.id) == 0) return true;
  return own.Abstaining() || own.ledger().BlockedFor(node.shard, node.id, now_).has_value() ||
         PredecessorMayServe(node);
}

// For how long others may serve these slots. The leases of all primaries of the shard count: one of
// them may have won without the knowledge of the candidate, or of the primary before it.
ShardServed LeaseGrants::ShardMayBeServedFor(const ShardId& shard, const NodeId& primary,
                                             absl::FunctionRef<SlotSet()> slots) {
  ShardServed served;
  if (primary != table_.self_id()) served.by_primary = detector_.MayServeFor(primary, now_);
  const ClusterView& view = View();
  for (const auto* primaries : {&view.slot_owners(), &view.primaries_without_slots()}) {
    for (const NodeView* other : *primaries) {
      if (other->shard != shard || other->id == primary || other->id == table_.self_id()) continue;
      // An operator can leave a shard with two primaries, each with slots of its own.
      const PeerFacts& said = table_.facts(other->id);
      const bool claims_others = said.claims_slots && said.claim &&
                                 said.settled_epoch == other->config_epoch &&
                                 !said.claim->Intersects(slots());
      if (!claims_others) served.by_others = std::max(served.by_others, SupportLastsFor(other->id));
    }
  }
  return served;
}

// We supported the lease of the primary that this one replaced, and that primary has not said since
// that it knows. Of two leases in one shard the first has to be over.
bool LeaseGrants::PredecessorMayServe(const KnownNode& node) {
  // A majority has told a new voter that it counts it, and that this is over.
  const PeerFacts& said = table_.facts(node.id);
  if (node.voting == Voting::kWithSlots && said.claims_slots && !said.abstaining) return false;
  for (const NodeView* other : View().primaries_without_slots()) {
    if (other->shard != node.shard || other->id == table_.self_id()) continue;
    if (SupportLastsFor(other->id) > absl::ZeroDuration()) return true;
  }
  return false;
}

// How long a primary that may have been replaced can go on to serve because we supported its lease.
absl::Duration LeaseGrants::SupportLastsFor(const NodeId& primary) {
  const PeerFacts& facts = table_.facts(primary);
  // Of a replica that others say has won, its own last word tells nothing.
  const bool knows = facts.heard && facts.role == Role::kPrimary && !facts.claims_slots;
  if (knows || detector_.ProcessGone(primary)) return absl::ZeroDuration();
  return std::max(facts.supported + SurelyOver(options_.ServeLease()) - now_, absl::ZeroDuration());
}

}  // namespace clusterkit
