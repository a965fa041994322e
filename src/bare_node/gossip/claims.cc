#include "bare_node/gossip/claims.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "bare_node/bare_node.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_transfers.h"
#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "membership/owners_heard.h"
#include "view/shard_leader.h"

namespace clusterkit {
namespace {

// Keys that have arrived for an importing slot exist on no other node.
bool ExpectsSlots(const OpenSlots& open) {
  const auto& marks = open.marks();
  return std::any_of(marks.begin(), marks.end(), [](const auto& mark) {
    return mark.second.direction == SlotMigration::kImporting;
  });
}

}  // namespace

Claims::Claims(const BareParts& parts)
    : Part(parts),
      shard_(parts.shard),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      node_(parts.node),
      role_(parts.role),
      moves_(parts.moves) {}

void Claims::OnHeartbeat(const Header& header) {
  PeerFacts& facts = table_.facts(header.sender);
  if (header.claim) {
    ReplaceClaim(header.sender, *header.claim);
  } else if (header.claim_digest != facts.claim_digest) {
    // The peer will send its full claim when the next heartbeat shows it a stale digest.
    if (header.claim_digest != 0) return;
    ReplaceClaim(header.sender, SlotSet{});
  }
  facts.claim_heard = now_;
  // A matching digest repeats the claim. The claim is applied again unless the table and the
  // sender's epoch are unchanged since the last time.
  const bool settled =
      facts.settled_generation == table_.generation() && facts.settled_epoch == header.config_epoch;
  if (!settled) {
    const SlotClaim claim{header.sender, header.config_epoch, facts.claim.value_or(SlotSet{})};
    ApplyClaim(claim);
    PeerFacts& after = table_.facts(header.sender);
    after.newer_owner = table_.slots().NewerOwner(
        claim, [&](const NodeId& id) { return table_.EpochAgainst(id, claim.owner); });
    after.settled_generation = table_.generation();
    after.settled_epoch = header.config_epoch;
  }
  if (const auto& newer = table_.facts(header.sender).newer_owner) {
    SendUpdate(header.sender, *newer);
  }
}

void Claims::OnUpdate(const SlotUpdate& update) {
  if (update.owner == table_.self_id()) return;
  const KnownNode* known = table_.Find(update.owner);
  if (known == nullptr || update.config_epoch < known->config_epoch) return;
  const bool newer = update.config_epoch > known->config_epoch;
  if (newer || known->role != Role::kPrimary) {
    KnownNode& node = table_.Edit(update.owner, /*config=*/true);
    node.role = Role::kPrimary;
    node.primary.reset();
    node.config_epoch = update.config_epoch;
    node.term = std::max(node.term, update.term);
    if (!update.shard.IsZero()) node.shard = update.shard;
    outbox_.SaveFirst();
  }
  // Under the same epoch the sender may know less than this node, so the update only adds slots.
  // Under a new epoch the owner's other slots are unknown until the owner claims them.
  SlotClaim claim{update.owner, update.config_epoch, update.slots};
  if (!newer) {
    SlotSet held = table_.slots().SlotsOf(update.owner);
    held.Remove(table_.slots().unclaimed());
    claim.slots.Add(held);
  }
  ApplyClaim(claim);
}

void Claims::SendUpdate(const NodeId& to, const NodeId& owner) {
  const KnownNode* node = table_.Find(owner);
  if (node == nullptr || to == owner) return;
  SlotUpdate update;
  update.owner = owner;
  update.shard = node->shard;
  update.config_epoch = node->config_epoch;
  update.term = node->term;
  update.slots = table_.slots().SlotsOf(owner);
  update.slots.Remove(table_.slots().unclaimed());
  outbox_.SendTo(to, std::move(update));
}

// A replica of a replaced primary would never learn of the replacement from that primary.
void Claims::TellStaleReplica(const Header& header) {
  if (!header.primary || header.shard.IsZero()) return;
  View();
  const NodeView* head = table_.PrimaryOf(header.shard);
  if (head == nullptr || head->id == *header.primary || head->id == header.sender) return;
  if (std::tie(head->term, head->config_epoch) > std::tie(header.term, header.config_epoch)) {
    SendUpdate(header.sender, head->id);
  }
}

// Spec: "Resolving config epoch conflicts".
void Claims::ResolveCollision(const Header& header) {
  if (!IsPrimary() || header.config_epoch < self().config_epoch) return;
  // The primary that this node replaced may have raised its config epoch while cut off from the
  // voters. Used as a fencing token, that epoch would lock this node out.
  const bool replaced = SameShard(header.shard, self().shard) && header.term < self().term;
  if (header.config_epoch != self().config_epoch && !replaced) return;
  const bool we_move_on = MovesOn(header);
  if (telemetry_.tracing()) {
    telemetry_.Trace(CollisionJudged{header.sender, header.config_epoch,
                                     SameShard(header.shard, self().shard), we_move_on});
  }
  if (!we_move_on) return;
  // Several nodes may collide on one epoch at once, so each node picks a different new epoch.
  uint64_t spread = 0;
  for (const NodeId& id : table_.Peers()) {
    const KnownNode& node = *table_.Find(id);
    if (node.role == Role::kPrimary && node.config_epoch == header.config_epoch &&
        id < table_.self_id()) {
      ++spread;
    }
  }
  role_.SetConfigEpoch({epoch_.value().value + 1 + spread}, ConfigEpochChanged::Cause::kCollision,
                       header.sender);
}

// Returns the digest of the peer's latest claim that this node has made durable.
uint64_t Claims::DurableClaimOf(const NodeId& peer) {
  PeerFacts& facts = table_.facts(peer);
  if (outbox_.saves().IsDurable(facts.claim_saved_by)) return facts.claim_digest;
  if (facts.claim_to_disk.saved_by != 0 &&
      outbox_.saves().IsDurable(facts.claim_to_disk.saved_by)) {
    facts.claim_on_disk = facts.claim_to_disk.digest;
    facts.claim_to_disk = {};
  }
  return facts.claim_on_disk;
}

void Claims::OnBoundTo(const NodeId& owner) {
  NoteSavedClaim(owner);
  ConfirmSoon(owner);
}

void Claims::ConfirmSoon(const NodeId& owner) {
  table_.facts(owner).claim_saved_by = outbox_.saves().next();
  outbox_.SaveSoon();
  if (IsPrimary()) claims_to_confirm_.insert(owner);
}

void Claims::OnSaved() {
  absl::erase_if(claims_to_confirm_, [this](const NodeId& claimant) {
    if (table_.Find(claimant) == nullptr) return true;
    const PeerFacts& facts = table_.facts(claimant);
    const bool latest = outbox_.saves().IsDurable(facts.claim_saved_by);
    const bool earlier = facts.claim_to_disk.saved_by != 0 &&
                         outbox_.saves().IsDurable(facts.claim_to_disk.saved_by);
    if (!latest && !earlier) return false;
    if (Link* link = connections_.Any(claimant)) {
      heartbeats_.Send(*link, Heartbeat::Kind::kPong, 0);
    }
    return latest;
  });
}

// Returns whether this node may join another shard when its own shard seems to have no slots left.
bool Claims::MayChangeShard() const {
  if (!options_.allow_replica_migration) return false;
  if (IsPrimary()) return !ExpectsSlots(*shard_.slot_marks.open());
  // A replica may hear of the slots that its primary gave away before it hears of those that the
  // primary took. So a replica that may hold safe writes waits for its primary's word.
  return !node_.HasSafeCopy();
}

// Leaves a shard that lost its last slot at a time when this node could not leave.
void Claims::LeaveEmptyShard() {
  if (!shard_.empty_shard.left_behind() || !options_.allow_replica_migration) return;
  const OpenSlots& open = IsPrimary() || !self().primary || table_.Find(*self().primary) == nullptr
                              ? *shard_.slot_marks.open()
                              : table_.facts(*self().primary).open_slots;
  const std::optional<NodeId> next = shard_.empty_shard.Advance(
      View(), ExpectsSlots(open), [this](const NodeId& id) { return table_.facts(id).claim_heard; },
      now_);
  if (!next) return;
  role_.BecomeReplica(
      *next, IsPrimary() ? RoleChanged::Cause::kReplaced : RoleChanged::Cause::kPrimaryReplaced);
}

// A primary that was cut off and replaced may have gained slots that its successor does not take.
// Two primaries cannot share the voters' record of one shard, so the replaced primary founds a new
// shard.
void Claims::LeaveLostShard() {
  if (!IsPrimary() || self().term.value == 0 || !table_.OwnsSlots()) {
    replaced_at_.reset();
    return;
  }
  const NodeView* leader = View().PrimaryOf(self().shard);
  if (leader == nullptr || leader->id == table_.self_id() || leader->term <= self().term) {
    replaced_at_.reset();
    return;
  }
  if (!replaced_at_) replaced_at_ = now_;
  // Usually the slots have other owners, whose claims have not arrived yet.
  if (!HeardFromAllOwners(*replaced_at_, View(), table_)) return;
  replaced_at_.reset();
  shard_.copy_sets.OnNewRole();
  role_.FoundShard();
}

// A peer that takes slots one by one changes its claim faster than a disk can follow. So this node
// remembers which earlier claim is durable, and which is being saved.
void Claims::NoteSavedClaim(const NodeId& peer) {
  PeerFacts& facts = table_.facts(peer);
  facts.claim_on_disk = DurableClaimOf(peer);
  if (facts.claim_to_disk.saved_by == 0 && outbox_.saves().IsAwaited(facts.claim_saved_by)) {
    facts.claim_to_disk = {facts.claim_digest, facts.claim_saved_by};
  }
}

void Claims::ReplaceClaim(const NodeId& peer, const SlotSet& claim) {
  NoteSavedClaim(peer);
  PeerFacts& facts = table_.facts(peer);
  facts.claim_digest = claim.Digest();
  facts.claim = claim;
  facts.settled_generation = 0;
}

void Claims::ApplyClaim(const SlotClaim& claim) {
  if (claim.owner == table_.self_id() || table_.slots().HoldsExactly(claim.owner, claim.slots)) {
    return;
  }
  const std::optional<NodeId> head = topology_.ShardHead();
  const auto epoch_of = [&](const NodeId& id) { return table_.EpochAgainst(id, claim.owner); };
  const int held_before = table_.slots().CountOf(claim.owner);
  std::vector<SlotRebind> changes;
  // EditSlots() usually copies the map, so it is called only for a real change.
  if (table_.slots().WouldChange(claim, epoch_of)) {
    SlotSet foreign = claim.slots;
    foreign.Remove(table_.slots().SlotsOf(claim.owner));
    changes = table_.EditSlots(foreign, claim.owner).ApplyClaim(claim, epoch_of);
  }
  if (telemetry_.tracing()) {
    telemetry_.Trace(
        ClaimJudged{claim.owner, claim.config_epoch, claim.slots.Count(), held_before, changes});
  }
  if (changes.empty()) return;
  SlotSet lost_own;
  bool head_lost = false;
  bool moved = true;  // All changed slots came from other shards.
  for (const SlotRebind& change : changes) {
    if (change.from == table_.self_id()) lost_own.Add(change.slot);
    moved = moved && change.from &&
            !SameShard(table_.Find(*change.from)->shard, table_.Find(claim.owner)->shard);
    head_lost = head_lost || (head && change.from == head);
  }
  // This node echoes the claim to the claimant and votes by the claim. Each vote saves the whole
  // state, so slots that moved between shards need to be durable only before the echo.
  table_.facts(claim.owner).claim_saved_by = outbox_.saves().next();
  if (moved) {
    ConfirmSoon(claim.owner);
  } else {
    outbox_.SaveFirst();
  }
  if (!lost_own.Empty()) moves_.OnLost(lost_own);
  Emit(SlotsRebound{std::move(changes)});
  if (!head_lost || table_.slots().CountOf(*head) > 0) return;
  // This node follows the node that took its shard's last slot. Spec: "Hash slots configuration
  // propagation", and "Replica migration" if the new owner is in another shard. Unlike in Redis, a
  // primary of this node's own shard is preferred, in whatever order the claims arrive.
  const NodeView* own_head = View().PrimaryOf(self().shard);
  const NodeId next = own_head != nullptr ? own_head->id : claim.owner;
  const bool same_shard = SameShard(table_.Find(next)->shard, self().shard);
  if (!same_shard && !MayChangeShard()) return shard_.empty_shard.OnLastSlotTaken(next);
  role_.FollowSoon(
      next, IsPrimary() ? RoleChanged::Cause::kReplaced : RoleChanged::Cause::kPrimaryReplaced);
}

// Returns whether this primary, rather than `other`, takes a new config epoch after a collision.
bool Claims::MovesOn(const Header& other) const {
  if (!SameShard(other.shard, self().shard)) return table_.self_id() < other.sender;
  if (self().term != other.term) return self().term > other.term;
  // Between the old and the new primary of one shard, the id must not decide whose data survives.
  // The primary with the later leader epoch takes the new config epoch, and so wins the slots.
  const auto order = shard_.copy.progress().history <=> other.progress.history;
  return order > 0 || (order == 0 && table_.self_id() < other.sender);
}

}  // namespace clusterkit
