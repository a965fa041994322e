#include "core/gossip/claims.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "core/connections.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_role.h"
#include "core/own_shard.h"
#include "core/slot_transfers.h"
#include "model/owners_heard.h"
#include "model/shard_leader.h"

namespace clusterkit {
namespace {

// Keys that have arrived for a slot on its way are nowhere else.
bool ExpectsSlots(const OpenSlots& open) {
  const auto& marks = open.marks();
  return std::any_of(marks.begin(), marks.end(), [](const auto& mark) {
    return mark.second.direction == SlotMigration::kImporting;
  });
}

}  // namespace

Claims::Claims(const Platform& platform)
    : Part(platform),
      shard_(platform.shard),
      connections_(platform.connections),
      outbox_(platform.outbox),
      heartbeats_(platform.heartbeats),
      role_(platform.role),
      moves_(platform.moves) {}

void Claims::OnHeartbeat(const Header& header) {
  PeerFacts& facts = table_.facts(header.sender);
  if (header.claim) {
    ReplaceClaim(header.sender, *header.claim);
  } else if (header.claim_digest != facts.claim_digest) {
    if (header.claim_digest != 0) return;  // Our next heartbeat shows what we hold; it will tell.
    ReplaceClaim(header.sender, SlotSet{});
  }
  facts.claim_heard = now_;
  // A digest that matches is the claim repeated. Only if nothing has changed since it was last
  // applied is there nothing to do but to repeat the answer.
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
  // Under the same epoch a third node may know less than this one, so its word only adds slots.
  // Under a new epoch it is not known which of its other slots the owner still has: it will say so
  // itself.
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

// A replica that follows a primary which was replaced would never hear of it from that primary.
void Claims::TellStaleReplica(const Header& header) {
  if (!header.primary || header.shard.IsZero()) return;
  const NodeView* head = View().PrimaryOf(header.shard);
  if (head == nullptr || head->id == *header.primary || head->id == header.sender) return;
  if (std::tie(head->term, head->config_epoch) > std::tie(header.term, header.config_epoch)) {
    SendUpdate(header.sender, head->id);
  }
}

// Spec: "Resolving config epoch conflicts".
void Claims::ResolveCollision(const Header& header) {
  if (!IsPrimary() || header.config_epoch < self().config_epoch) return;
  // Cut off from the voters, the primary that this node replaced has raised its config epoch once
  // more. What it wrote to others with that epoch as a token would keep this node out.
  const bool replaced = SameShard(header.shard, self().shard) && header.term < self().term;
  if (header.config_epoch != self().config_epoch && !replaced) return;
  const bool we_move_on = MovesOn(header);
  if (journal_.tracing()) {
    journal_.Trace(CollisionJudged{header.sender, header.config_epoch,
                                   SameShard(header.shard, self().shard), we_move_on});
  }
  if (!we_move_on) return;
  // Several nodes may collide on one epoch at once: each takes one of its own.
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

// The digest of the latest claim of a peer that is on the disk, or is that no more because of a
// later one.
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

// Whether this node may follow another shard because its own one has no slots left, as it seems.
bool Claims::MayChangeShard() const {
  if (!options_.allow_replica_migration) return false;
  if (IsPrimary()) return !ExpectsSlots(*shard_.slot_marks.open());
  // A replica may hear of the slots that its primary gave away before those that it took. So it
  // waits for the word of its primary.
  return !role_.HasSafeCopy();
}

// Its shard has lost the last slot earlier, when this node could not go.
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

// A primary that was cut off and replaced may have got slots meanwhile that its successor does not
// take. Two primaries cannot share what the voters remember of one shard, so this one begins
// another.
void Claims::LeaveLostShard() {
  if (!IsPrimary() || self().term.value == 0 || table_.OwnSlots().Empty()) {
    replaced_at_.reset();
    return;
  }
  const NodeView* leader = View().PrimaryOf(self().shard);
  if (leader == nullptr || leader->id == table_.self_id() || leader->term <= self().term) {
    replaced_at_.reset();
    return;
  }
  if (!replaced_at_) replaced_at_ = now_;
  // Most often the slots are owned by others, who have not said so yet.
  if (!HeardFromAllOwners(*replaced_at_, View(), table_)) return;
  replaced_at_.reset();
  role_.FoundShard();
}

// A peer that takes slots one after the other changes its claim faster than any disk can follow.
// What has reached the disk of it is not forgotten for that.
void Claims::ReplaceClaim(const NodeId& peer, SlotSet claim) {
  PeerFacts& facts = table_.facts(peer);
  facts.claim_on_disk = DurableClaimOf(peer);
  if (facts.claim_to_disk.saved_by == 0 && outbox_.saves().IsAwaited(facts.claim_saved_by)) {
    facts.claim_to_disk = {facts.claim_digest, facts.claim_saved_by};
  }
  facts.claim_digest = claim.Digest();
  facts.claim = std::move(claim);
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
  // To change the map mostly takes a copy of it.
  if (table_.slots().WouldChange(claim, epoch_of)) {
    changes = table_.EditSlots().ApplyClaim(claim, epoch_of);
  }
  if (journal_.tracing()) {
    journal_.Trace(
        ClaimJudged{claim.owner, claim.config_epoch, claim.slots.Count(), held_before, changes});
  }
  if (changes.empty()) return;
  SlotSet lost_own;
  bool head_lost = false;
  bool moved = true;  // All of them, from other shards.
  for (const SlotRebind& change : changes) {
    if (change.from == table_.self_id()) lost_own.Add(change.slot);
    moved = moved && change.from &&
            !SameShard(table_.Find(*change.from)->shard, table_.Find(claim.owner)->shard);
    head_lost = head_lost || (head && change.from == head);
  }
  // What this node knows of the claim it tells the claimant, and votes by. Each vote is saved with
  // all that is known then, so slots that moved can wait until the claimant is told.
  table_.facts(claim.owner).claim_saved_by = outbox_.saves().next();
  if (moved) {
    outbox_.SaveSoon();
    if (IsPrimary()) claims_to_confirm_.insert(claim.owner);
  } else {
    outbox_.SaveFirst();
  }
  if (!lost_own.Empty()) moves_.OnLost(lost_own);
  Emit(SlotsRebound{std::move(changes)});
  if (!head_lost || table_.slots().CountOf(*head) > 0) return;
  // The node that took the last slot of our shard leads it now. Spec: "Hash slots configuration
  // propagation", and "Replica migration" for another shard's.
  // Differs from Redis: whoever leads our own shard goes before a stranger, in whatever order we
  // hear of them.
  const NodeView* own_head = View().PrimaryOf(self().shard);
  const NodeId next = own_head != nullptr ? own_head->id : claim.owner;
  const bool same_shard = SameShard(table_.Find(next)->shard, self().shard);
  if (!same_shard && !MayChangeShard()) return shard_.empty_shard.OnLastSlotTaken(next);
  role_.FollowSoon(
      next, IsPrimary() ? RoleChanged::Cause::kReplaced : RoleChanged::Cause::kPrimaryReplaced);
}

// Of two primaries of one epoch.
bool Claims::MovesOn(const Header& other) const {
  if (!SameShard(other.shard, self().shard)) return table_.self_id() < other.sender;
  if (self().term != other.term) return self().term > other.term;
  // Old and new primary of one shard: the id must not decide whose data survives. The one that
  // began the later history moves on; the slots follow it.
  const auto order = shard_.copy.progress().history <=> other.progress.history;
  return order > 0 || (order == 0 && table_.self_id() < other.sender);
}

}  // namespace clusterkit
