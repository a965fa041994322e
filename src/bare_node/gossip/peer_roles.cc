#include "bare_node/gossip/peer_roles.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "bare_node/gossip/claims.h"
#include "bare_node/gossip/voters.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_transfers.h"
#include "membership/effect_runner.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "view/shard_leader.h"

namespace clusterkit {

PeerRoles::PeerRoles(const BareParts& parts, Voters& voters, Claims& claims)
    : Part(parts),
      shard_(parts.shard),
      outbox_(parts.outbox),
      effects_(parts.effects),
      role_(parts.role),
      moves_(parts.moves),
      voters_(voters),
      claims_(claims) {}

// A primary with safe writes that shows an older config epoch than it had has come back with an old
// state file. The voters would never elect it again, and if that file makes it a replica, its slots
// would lose their owner. So the node is not heard until a replica has taken over from it.
bool PeerRoles::AwaitsReplacement(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  const bool went_back = header.config_epoch < known.config_epoch && header.term <= known.term;
  if (!went_back || known.term.value == 0 || !SameShard(known.shard, header.shard)) return false;
  if (known.role != Role::kPrimary || table_.slots().CountOf(known.id) == 0) return false;
  const ClusterView& view = View();
  const auto may_succeed = [&](const auto& node) {
    return node->health == Health::kOnline && !node->no_failover;
  };
  const bool replaceable = static_cast<int>(view.voters().size()) > view.Quorum() &&
                           std::ranges::any_of(table_.ReplicasOf(known.id), may_succeed);
  if (!replaceable) return false;
  // If this node has heard the same process before, the old message is merely late.
  PeerFacts& facts = table_.facts(known.id);
  if (facts.facts_version == 0 &&
      std::exchange(facts.ignored, facts.incarnation) != facts.incarnation) {
    Emit(PeerRefused{known.bus.host, Goodbye::Reason::kProtocol,
                     "its state file went back in time, so it is ignored until a replica has "
                     "replaced it; if none can, force an election at a replica"});
  }
  return true;
}

void PeerRoles::ApplyHeader(Link& link, const Header& header) {
  if (IsAhead(link, std::max(header.config_epoch, header.term))) return;
  ApplyTerm(header);
  ApplyRole(header);
  if (self().primary == header.sender) {
    shard_.copy_exit.OnPrimarySaid(header.left_out);
    if (header.open_slots) table_.facts(header.sender).open_slots = *header.open_slots;
    if (header.writes_paused) {
      effects_.Carry(shard_.handover.OnPrimaryPaused(header.sender, header.progress));
    }
    FollowPrimary(header);
  }
  if (header.role == Role::kPrimary) {
    claims_.OnHeartbeat(header);
    claims_.ResolveCollision(header);
    FollowSuccessor(header);
    if (role_.must_follow()) next_primary_ = header;
  } else {
    claims_.TellStaleReplica(header);
  }
}

void PeerRoles::FollowIfDue() {
  role_.FollowIfDue();
  if (!next_primary_) return;
  // Safe writes wait until this node has the term of its new primary.
  if (self().primary == next_primary_->sender) FollowPrimary(*next_primary_);
  next_primary_.reset();
}

// A primary may take slots and die before its replica hears of them. The elected replica claims
// only the slots that it knows. The dead primary would keep the other slots and remain a voter, and
// the successor would wait in vain to become one. So those slots pass to the successor, as if the
// primary had announced its replacement. If the successor votes already, the slots stay with the
// dead primary, which may come back.
void PeerRoles::PassOnFromDead() {
  const ClusterView& view = View();
  if (view.failed_owner_count() == 0) return;
  std::vector<std::pair<NodeId, NodeId>> replaced;
  for (const ShardId& shard : table_.contested()) {
    const NodeView* leader = table_.PrimaryOf(shard);
    // This node knows which slots it owns, and inherits none by inference.
    if (leader->id == table_.self_id() || !table_.facts(leader->id).abstaining) continue;
    for (const NodeView* owner : table_.NodesOf(shard)) {
      if (owner != leader && IsFailedOwner(*owner)) replaced.emplace_back(owner->id, leader->id);
    }
  }
  for (const auto& [owner, successor] : replaced) PassOn(owner, successor);
  role_.FollowIfDue();
}

void PeerRoles::ApplyTerm(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  const bool same = known.term == header.term && known.voter_turn == header.voter_turn;
  if (same && known.safe_writes == header.safe_writes) return;
  KnownNode& node = table_.Edit(header.sender, /*config=*/true);
  node.term = header.term;
  node.voter_turn = header.voter_turn;
  node.safe_writes = header.safe_writes;
  if (!same) outbox_.SaveLater();
}

void PeerRoles::ApplyRole(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  const bool shard_known = known.shard == header.shard;
  if (header.role == Role::kPrimary) {
    const bool promoted = known.role == Role::kReplica;
    // The epoch and the claim change together: the old claim is not valid under a new epoch.
    const bool claim_known =
        header.claim || header.claim_digest == table_.facts(header.sender).claim_digest;
    const bool newer = claim_known && header.config_epoch > known.config_epoch;
    if (shard_known && !promoted && !newer) return;
    KnownNode& node = table_.Edit(header.sender, /*config=*/true);
    node.shard = header.shard;
    node.role = Role::kPrimary;
    node.primary.reset();
    if (newer) node.config_epoch = header.config_epoch;
    outbox_.Save(/*sync=*/newer);
    if (promoted) {
      Emit(RoleChanged{RoleChanged::Cause::kElected, node.id, Role::kPrimary, std::nullopt, false,
                       node.config_epoch});
    }
    return;
  }
  if (shard_known && known.role == Role::kReplica && known.primary == header.primary) return;
  const bool was_primary = known.role == Role::kPrimary;
  const bool shard_changed = !shard_known && !known.shard.IsZero();
  if (was_primary) PrimaryBecameReplica(header);
  const ShardId left = known.shard;
  KnownNode& node = table_.Edit(header.sender, /*config=*/true);
  node.shard = header.shard;
  node.role = Role::kReplica;
  node.primary = header.primary;
  node.config_epoch = Epoch{};
  outbox_.SaveLater();
  Emit(RoleChanged{RoleChanged::Cause::kReplaced, node.id, Role::kReplica, node.primary,
                   shard_changed, header.config_epoch});
  if (shard_changed) moves_.OnLeftShard(header.sender, left);
}

// A replica adopts the term and the shard that its primary announces.
void PeerRoles::FollowPrimary(const Header& header) {
  if (!header.data_missing) voters_.coordinator().ForgetStandRequest();
  if (header.role == Role::kPrimary) {
    // From then on this node follows no leader of an earlier term.
    if (header.term > self().term) role_.SetTerm(header.term);
    if (!header.shard.IsZero() && header.shard != self().shard) role_.RenameShard(header.shard);
    return;
  }
  // A replica never replicates a replica, so this node follows its primary's new primary.
  if (!header.primary || *header.primary == table_.self_id()) return;
  const KnownNode* next = table_.Find(*header.primary);
  if (next != nullptr && next->role == Role::kPrimary) {
    role_.FollowSoon(next->id, RoleChanged::Cause::kPrimaryReplaced);
  }
}

// The sender, a former primary, now follows another node. If that node is in the same shard, the
// sender's slots probably went to it; otherwise the slots have no owner until a node claims them.
// Until the successor claims the slots, this node neither defends them against other claims nor
// tells peers of them, because they may have moved elsewhere earlier.
void PeerRoles::PrimaryBecameReplica(const Header& header) {
  if (table_.slots().CountOf(header.sender) == 0) return;
  const KnownNode* successor = header.primary ? table_.Find(*header.primary) : nullptr;
  const bool same_shard = successor != nullptr && SameShard(successor->shard, header.shard);
  const bool mine =
      successor != nullptr && successor->id == table_.self_id();  // This node knows its slots.
  if (same_shard && !mine && header.config_epoch >= table_.ConfigEpochOf(header.sender)) {
    KnownNode& node = table_.Edit(successor->id, /*config=*/true);
    node.role = Role::kPrimary;
    node.primary.reset();
    node.config_epoch = std::max(node.config_epoch, header.config_epoch);
    node.term = std::max(node.term, header.term);
    PassOn(header.sender, successor->id);
  } else {
    table_.EditSlots(table_.slots().SlotsOf(header.sender)).Release(header.sender);
    outbox_.SaveLater();
  }
}

void PeerRoles::PassOn(const NodeId& owner, const NodeId& successor) {
  SlotMap& slots = table_.EditSlots(table_.slots().SlotsOf(owner), successor);
  slots.Disclaim(slots.MoveAll(owner, successor));
  outbox_.SaveFirst();
  if (self().primary == owner) role_.FollowSoon(successor, RoleChanged::Cause::kPrimaryReplaced);
}

// A primary with slots learns of its replacement by losing them. A primary without slots can be
// replaced, too, while it imports its first slots.
void PeerRoles::FollowSuccessor(const Header& header) {
  if (!IsPrimary() || table_.OwnsSlots() || options_.voting == Voting::kWitness) return;
  if (SameShard(header.shard, self().shard) && header.term > self().term) {
    role_.FollowSoon(header.sender, RoleChanged::Cause::kReplaced);
  }
}

}  // namespace clusterkit
