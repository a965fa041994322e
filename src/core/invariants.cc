// What is always true of a node between two inputs. A broken invariant is a mistake of ours: going
// on would spread it to peers and to the disk. No peer, disk or host can break one.

#include <algorithm>

#include "base/check.h"
#include "core/impl.h"

namespace clusterkit {

// Cheap, and after each input.
void NodeCore::Impl::CheckInvariants() {
  const KnownNode& me = self();
  const bool owns_slots = !table().OwnSlots().Empty();
  if (IsPrimary()) {
    CLUSTERKIT_CHECK(!me.primary.has_value());
  } else {
    CLUSTERKIT_CHECK(me.primary != me.id);
    CLUSTERKIT_CHECK(!owns_slots);
    CLUSTERKIT_CHECK(shard_.slot_marks.open()->marks().empty() &&
                     !shard_.slot_marks.open()->plan());
    CLUSTERKIT_CHECK(me.voting != Voting::kWitness);
    // Only a primary serves, or pauses for its successor.
    CLUSTERKIT_CHECK(shard_.serving.lease()->until() < process_.now);
    CLUSTERKIT_CHECK(!shard_.handover.pausing());
  }
  CLUSTERKIT_CHECK(!owns_slots || me.voting != Voting::kWitness);
  CLUSTERKIT_CHECK(!shard_.data_guard.active() || IsPrimary());
  CLUSTERKIT_CHECK(me.health == Health::kOnline);
  CLUSTERKIT_CHECK(me.config_epoch <= topology_.epoch().value());

  CLUSTERKIT_CHECK(health_.idle() && !role_.must_follow() && !heartbeats_.announcing());
  CLUSTERKIT_CHECK(table().size() <= process_.options.max_nodes);
  CLUSTERKIT_CHECK(detector_.tracked() + 1 == table().size());
  CLUSTERKIT_CHECK(gossip_.tracked() + 1 == table().size());
  if (ThoroughCheckDue()) CheckThoroughly();
}

// After each change of nodes, roles, epochs and slots. Nothing else breaks these invariants, but
// for a record that outlives its node or never had one, and such a record stays. So it is enough to
// look for those once in a while, which costs each input the same, however many nodes there are.
bool NodeCore::Impl::ThoroughCheckDue() {
  if (!checks_.thorough) return false;
  const bool changed = checks_.generation != table().generation();
  if (!changed && ++checks_.inputs < table().size()) return false;
  checks_.generation = table().generation();
  checks_.inputs = 0;
  return true;
}

// What takes as long as there are nodes.
void NodeCore::Impl::CheckThoroughly() {
  const auto known = [this](const NodeId& id) { return table().Find(id) != nullptr; };
  CLUSTERKIT_CHECK(!self().primary || known(*self().primary));
  CLUSTERKIT_CHECK(detector_.IsConsistent(known));
  CLUSTERKIT_CHECK(gossip_.RemembersOnly(known));
  CLUSTERKIT_CHECK(connections_.links().RemembersOnly(known));
  CLUSTERKIT_CHECK(addresses_.leads().RemembersOnly(known));
  CLUSTERKIT_CHECK(journal_.RemembersOnly(known));
  CLUSTERKIT_CHECK(membership_.IsConsistent(known));
  for (const NodeId& id : table().Ids()) {
    CLUSTERKIT_CHECK(table().ConfigEpochOf(id) <= topology_.epoch().value());
  }
  for (const NodeId& owner : table().slots().Owners()) {
    CLUSTERKIT_CHECK(known(owner) && table().Find(owner)->role == Role::kPrimary);
  }
  decider_->CheckThoroughly(known);
}

}  // namespace clusterkit
