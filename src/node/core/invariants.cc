// These invariants hold between any two inputs. No peer, disk or host can break one, so a broken
// invariant is a bug, and going on would spread the damage to peers and to the disk.

#include <algorithm>

#include "base/check.h"
#include "node/core/impl.h"

namespace clusterkit {

// These checks are cheap, and run at the end of each Settle().
void NodeCore::Impl::CheckInvariants() {
  const KnownNode& me = self();
  const bool owns_slots = table().OwnsSlots();
  if (IsPrimary()) {
    CLUSTERKIT_CHECK(!me.primary.has_value());
  } else {
    CLUSTERKIT_CHECK(me.primary != me.id);
    CLUSTERKIT_CHECK(!owns_slots);
    CLUSTERKIT_CHECK(me.voting != Voting::kWitness);
    // Only a primary serves.
    CLUSTERKIT_CHECK(serving_.lease()->safe_until() < process_.now);
  }
  // The node of a service can become a witness while it leads shards.
  CLUSTERKIT_CHECK(!owns_slots || me.voting != Voting::kWitness || service_ != nullptr);
  if (bare_ != nullptr) bare_->CheckInvariants();
  CLUSTERKIT_CHECK(me.health == Health::kOnline);
  CLUSTERKIT_CHECK(me.config_epoch <= topology_.epoch().value());

  CLUSTERKIT_CHECK(health_.idle() && !role_.must_follow() && !heartbeats_.announcing());
  CLUSTERKIT_CHECK(table().size() <= process_.options.max_nodes);
  CLUSTERKIT_CHECK(detector_.tracked() == table().near_count());
  CLUSTERKIT_CHECK(gossip_.tracked() == table().near_count());
  if (ThoroughCheckDue()) CheckThoroughly();
}

// The thorough check is due after each change of nodes, roles, epochs or slots. Otherwise only a
// record without a node can break its invariants, and such a record persists. So one check in as
// many inputs as there are nodes is enough, which keeps the cost per input constant.
bool NodeCore::Impl::ThoroughCheckDue() {
  if (!checks_.thorough) return false;
  const bool changed = checks_.generation != table().generation();
  if (!changed && ++checks_.inputs < table().size()) return false;
  checks_.generation = table().generation();
  checks_.inputs = 0;
  return true;
}

// These checks take time in proportion to the number of nodes.
void NodeCore::Impl::CheckThoroughly() {
  const auto known = [this](const NodeId& id) { return table().Find(id) != nullptr; };
  CLUSTERKIT_CHECK(!self().primary || known(*self().primary));
  CLUSTERKIT_CHECK(detector_.IsConsistent(known));
  CLUSTERKIT_CHECK(gossip_.RemembersOnly(known));
  CLUSTERKIT_CHECK(connections_.links().RemembersOnly(known));
  CLUSTERKIT_CHECK(addresses_.leads().RemembersOnly(known));
  CLUSTERKIT_CHECK(telemetry_.RemembersOnly(known));
  CLUSTERKIT_CHECK(membership_.IsConsistent(known));
  for (const NodeId& id : table().Ids()) {
    CLUSTERKIT_CHECK(table().ConfigEpochOf(id) <= topology_.epoch().value());
  }
  for (const NodeId& owner : table().slots().Owners()) {
    CLUSTERKIT_CHECK(known(owner) && table().Find(owner)->role == Role::kPrimary);
  }
  protocol_->CheckThoroughly(known);
}

}  // namespace clusterkit
