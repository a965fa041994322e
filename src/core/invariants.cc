// What is always true of a node between two inputs. A broken invariant is a mistake of ours: going
// on would spread it to peers and to the disk. No peer, disk or host can break one.

#include <algorithm>

#include "base/check.h"
#include "core/impl.h"

namespace clusterkit {

// Cheap, and after each input.
void NodeCore::Impl::CheckInvariants() {
  const KnownNode& me = self();
  const bool owns_slots = !table_.OwnSlots().Empty();
  if (IsPrimary()) {
    CLUSTERKIT_CHECK(!me.primary.has_value());
  } else {
    CLUSTERKIT_CHECK(me.primary != me.id);
    CLUSTERKIT_CHECK(!owns_slots);
    CLUSTERKIT_CHECK(slot_marks_.open()->marks().empty() && !slot_marks_.open()->plan());
    CLUSTERKIT_CHECK(me.voting != Voting::kWitness);
    // Only a primary serves, or pauses for its successor.
    CLUSTERKIT_CHECK(serving_.lease()->until() < now_);
    CLUSTERKIT_CHECK(!handover_.pausing());
  }
  CLUSTERKIT_CHECK(!owns_slots || me.voting != Voting::kWitness);
  CLUSTERKIT_CHECK(!data_guard_.active() || IsPrimary());
  CLUSTERKIT_CHECK(me.health == Health::kOnline);
  CLUSTERKIT_CHECK(me.config_epoch <= epoch_.value());

  CLUSTERKIT_CHECK(touched_.empty() && reports_.empty() && !announce_);
  CLUSTERKIT_CHECK(table_.size() <= options_.max_nodes);
  CLUSTERKIT_CHECK(detector_.tracked() + 1 == table_.size());
  CLUSTERKIT_CHECK(gossip_.tracked() + 1 == table_.size());
  if (ThoroughCheckDue()) CheckThoroughly();
}

// After each change of nodes, roles, epochs and slots. Nothing else breaks these invariants, but
// for a record that outlives its node or never had one, and such a record stays. So it is enough to
// look for those once in a while, which costs each input the same, however many nodes there are.
bool NodeCore::Impl::ThoroughCheckDue() {
  if (!thorough_) return false;
  const bool changed = checked_generation_ != table_.generation();
  if (!changed && ++inputs_unchecked_ < table_.size()) return false;
  checked_generation_ = table_.generation();
  inputs_unchecked_ = 0;
  return true;
}

// What takes as long as there are nodes.
void NodeCore::Impl::CheckThoroughly() const {
  const auto known = [this](const NodeId& id) { return table_.Find(id) != nullptr; };
  CLUSTERKIT_CHECK(!self().primary || known(*self().primary));
  CLUSTERKIT_CHECK(detector_.IsConsistent(known));
  CLUSTERKIT_CHECK(gossip_.RemembersOnly(known));
  CLUSTERKIT_CHECK(coordinator_.RemembersOnly(known));
  CLUSTERKIT_CHECK(serving_.RemembersOnly(known));
  CLUSTERKIT_CHECK(links_.RemembersOnly(known));
  CLUSTERKIT_CHECK(leads_.RemembersOnly(known));
  CLUSTERKIT_CHECK(causes_.RemembersOnly(known));
  CLUSTERKIT_CHECK(meter_.RemembersOnly(known));
  CLUSTERKIT_CHECK(membership_.IsConsistent(known));
  for (const NodeId& id : table_.Ids()) {
    CLUSTERKIT_CHECK(table_.ConfigEpochOf(id) <= epoch_.value());
  }
  for (const NodeId& owner : table_.slots().Owners()) {
    CLUSTERKIT_CHECK(known(owner) && table_.Find(owner)->role == Role::kPrimary);
  }
  const VoteLedger& votes = coordinator_.ledger();
  CLUSTERKIT_CHECK(std::max(votes.LastVoteEpoch(), votes.floor()) <= epoch_.value());
}

}  // namespace clusterkit
