// Roles, slots and epochs: how what peers say of themselves becomes the configuration.
//
// A header is applied as one fact, and in the order in which its sender produced it: role, epoch
// and slots of a message never mix with those of an older one.

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/impl.h"
#include "model/owners_heard.h"

namespace clusterkit {
namespace {

bool SameShard(const ShardId& a, const ShardId& b) { return a == b && !a.IsZero(); }

// Keys that have arrived for a slot on its way are nowhere else.
bool ExpectsSlots(const OpenSlots& open) {
  const auto& marks = open.marks();
  return std::any_of(marks.begin(), marks.end(), [](const auto& mark) {
    return mark.second.direction == SlotMigration::kImporting;
  });
}

}  // namespace

// A primary with safe writes that shows an older config epoch than it had has come back with an old
// state file. The voters would never elect it again, and if that file makes it a replica, its slots
// would lose their owner. So the node is not heard until a replica has taken over from it.
bool NodeCore::Impl::AwaitsReplacement(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  const bool went_back = header.config_epoch < known.config_epoch && header.term <= known.term;
  if (!went_back || known.term.value == 0 || !SameShard(known.shard, header.shard)) return false;
  if (known.role != Role::kPrimary || table_.slots().CountOf(known.id) == 0) return false;
  const ClusterView& view = View();
  const auto may_succeed = [&](const auto& node) {
    return node->primary == known.id && node->health == Health::kOnline && !node->no_failover;
  };
  const bool replaceable = static_cast<int>(view.voters().size()) > view.Quorum() &&
                           std::any_of(view.nodes().begin(), view.nodes().end(), may_succeed);
  if (!replaceable) return false;
  // An old message of a process that was heard before is merely late.
  PeerFacts& facts = table_.facts(known.id);
  if (facts.facts_version == 0 &&
      std::exchange(facts.ignored, facts.incarnation) != facts.incarnation) {
    Emit(PeerRefused{known.bus.host, Goodbye::Reason::kProtocol,
                     "its state file went back in time, so it is ignored until a replica has "
                     "replaced it; if none can, force an election at a replica"});
  }
  return true;
}

void NodeCore::Impl::ApplyHeader(Link& link, const Header& header) {
  PeerFacts& facts = table_.facts(header.sender);
  facts.progress = header.progress;
  facts.progress_unknown = header.progress_unknown;
  coordinator_.OnProgress(header.sender, header.progress, std::nullopt);
  // A peer has two links with us: older statements are history.
  if (header.facts_version < facts.facts_version) return;
  facts.facts_version = header.facts_version;
  facts.heard = true;
  facts.data_missing = header.data_missing;
  facts.abstaining = header.abstaining;
  facts.voters_digest = header.voters_digest;
  facts.role = header.role;
  facts.leaves_shard = header.leaves_shard;
  facts.claims_slots = header.role == Role::kPrimary && header.claim_digest != 0;
  ApplyVoting(header);
  ApplyAddress(link, header);
  ApplyDetails(header);
  if (AheadOfUs(link, std::max(header.config_epoch, header.term))) return;
  ApplyTerm(header);
  ApplyRole(header);
  if (self().primary == header.sender) {
    copy_exit_.OnPrimarySaid(header.left_out);
    if (header.open_slots) table_.facts(header.sender).open_slots = *header.open_slots;
    if (header.writes_paused) {
      Apply(handover_.OnPrimaryPaused(header.sender, header.progress));
    }
    FollowPrimary(header);
  }
  if (header.role == Role::kPrimary) {
    ApplyHeartbeatClaim(header);
    ResolveCollision(header);
    FollowSuccessor(header);
    // By this very word it may have become our primary. Safe writes wait for the term.
    if (self().primary == header.sender) FollowPrimary(header);
  } else {
    TellStaleReplica(header);
  }
}

void NodeCore::Impl::ApplyVoting(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  if (known.voting == header.voting) return;
  const Voting from = known.voting;
  table_.Edit(header.sender).voting = header.voting;
  // A node that forgot about a voter would go by too small a majority.
  saves_.Want(/*sync=*/true);
  Emit(VotingChanged{header.sender, from, header.voting});
}

void NodeCore::Impl::ApplyTerm(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  const bool same = known.term == header.term && known.voter_turn == header.voter_turn;
  if (same && known.safe_writes == header.safe_writes) return;
  KnownNode& node = table_.Edit(header.sender, /*config=*/true);
  node.term = header.term;
  node.voter_turn = header.voter_turn;
  node.safe_writes = header.safe_writes;
  if (!same) saves_.Want(/*sync=*/false);
}

void NodeCore::Impl::ApplyDetails(const Header& header) {
  if (table_.Find(header.sender)->details_digest == header.details_digest) return;
  if (!header.details && header.details_digest != 0) return;  // What we echo will bring it.
  if (header.details && !header.details->Validate().ok()) return;
  KnownNode& node = table_.Edit(header.sender);
  const NodeDetails before = node.details;
  node.SetDetails(header.details.value_or(NodeDetails()));
  if (node.details == before) return;
  saves_.Want(/*sync=*/false);
  Emit(NodeDetailsChanged{NodeDetailsChanged::Cause::kSaidSo, node.id, node.details});
}

void NodeCore::Impl::ApplyRole(const Header& header) {
  const KnownNode& known = *table_.Find(header.sender);
  const bool shard_known = known.shard == header.shard;
  if (header.role == Role::kPrimary) {
    const bool promoted = known.role == Role::kReplica;
    // Epoch and claim are one fact: under a new epoch the old claim would be a lie.
    const bool claim_known =
        header.claim || header.claim_digest == table_.facts(header.sender).claim_digest;
    const bool newer = claim_known && header.config_epoch > known.config_epoch;
    if (shard_known && !promoted && !newer) return;
    KnownNode& node = table_.Edit(header.sender, /*config=*/true);
    node.shard = header.shard;
    node.role = Role::kPrimary;
    node.primary.reset();
    if (newer) node.config_epoch = header.config_epoch;
    saves_.Want(/*sync=*/newer);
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
  saves_.Want(/*sync=*/false);
  Emit(RoleChanged{RoleChanged::Cause::kReplaced, node.id, Role::kReplica, node.primary,
                   shard_changed, header.config_epoch});
  if (shard_changed) OnLeftShard(header.sender, left);
}

// What our primary says of itself is true of us, too.
void NodeCore::Impl::FollowPrimary(const Header& header) {
  if (!header.data_missing) coordinator_.ForgetStandRequest();
  if (header.role == Role::kPrimary) {
    if (header.term > self().term) {
      // Durable before the host confirms anything under this term. From then on this node follows
      // no leader of an earlier one.
      table_.Edit(table_.self_id(), /*config=*/true).term = header.term;
      saves_.Want(/*sync=*/true);
    }
    if (header.shard.IsZero() || header.shard == self().shard) return;
    table_.Edit(table_.self_id(), /*config=*/true).shard = header.shard;
    saves_.Want(/*sync=*/false);
    announce_ = true;
    return;
  }
  // Never replicate a replica: follow our primary to its own.
  if (!header.primary || *header.primary == table_.self_id()) return;
  const KnownNode* next = table_.Find(*header.primary);
  if (next != nullptr && next->role == Role::kPrimary) {
    BecomeReplica(next->id, RoleChanged::Cause::kPrimaryReplaced);
  }
}

// The sender says that it has a primary now. Whatever it still owns here probably went there, if
// that is its shard's next primary; otherwise nobody owns it until somebody claims it. It is the
// heir who says what it took: until then we neither defend these slots against anybody's claim nor
// tell others of them, for they may have gone elsewhere before.
void NodeCore::Impl::PrimaryBecameReplica(const Header& header) {
  if (table_.slots().CountOf(header.sender) == 0) return;
  const KnownNode* heir = header.primary ? table_.Find(*header.primary) : nullptr;
  const bool same_shard = heir != nullptr && SameShard(heir->shard, header.shard);
  const bool mine = heir != nullptr && heir->id == table_.self_id();  // We know what we own.
  if (same_shard && !mine && header.config_epoch >= table_.ConfigEpochOf(header.sender)) {
    KnownNode& node = table_.Edit(heir->id, /*config=*/true);
    node.role = Role::kPrimary;
    node.primary.reset();
    node.config_epoch = std::max(node.config_epoch, header.config_epoch);
    node.term = std::max(node.term, header.term);
    PassOn(header.sender, heir->id);
  } else {
    table_.EditSlots().Release(header.sender);
    saves_.Want(/*sync=*/false);
  }
}

void NodeCore::Impl::PassOn(const NodeId& owner, const NodeId& heir) {
  SlotMap& slots = table_.EditSlots();
  slots.Disclaim(slots.MoveAll(owner, heir));
  saves_.Want(/*sync=*/true);
  if (self().primary == owner) BecomeReplica(heir, RoleChanged::Cause::kPrimaryReplaced);
}

// A primary may take slots and die before its replica hears of that. The replica is elected, but
// claims only the slots that it knows of. As the owner of the others the dead primary would remain
// a voter, and its successor would wait in vain to become one. So the others count as the
// successor's, like those of a primary that says itself that it was replaced. A leader that votes
// already waits for nobody, and the dead primary may come back to its slots.
void NodeCore::Impl::PassOnFromDead() {
  const ClusterView& view = View();
  if (table_.all_well()) return;
  std::vector<std::pair<NodeId, NodeId>> replaced;
  for (const NodeView* owner : view.slot_owners()) {
    if (owner->health != Health::kFail || owner->shard.IsZero()) continue;
    const NodeView* leader = view.PrimaryOf(owner->shard);
    // What this node owns it knows.
    if (leader == owner || leader->id == table_.self_id()) continue;
    if (table_.facts(leader->id).abstaining) replaced.emplace_back(owner->id, leader->id);
  }
  for (const auto& [owner, heir] : replaced) PassOn(owner, heir);
}

void NodeCore::Impl::ApplyHeartbeatClaim(const Header& header) {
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

// A peer that takes slots one after the other changes its claim faster than any disk can follow.
// What has reached the disk of it is not forgotten for that.
void NodeCore::Impl::ReplaceClaim(const NodeId& peer, SlotSet claim) {
  PeerFacts& facts = table_.facts(peer);
  facts.claim_on_disk = DurableClaimOf(peer);
  if (facts.claim_to_disk.saved_by == 0 && saves_.IsAwaited(facts.claim_saved_by)) {
    facts.claim_to_disk = {facts.claim_digest, facts.claim_saved_by};
  }
  facts.claim_digest = claim.Digest();
  facts.claim = std::move(claim);
  facts.settled_generation = 0;
}

void NodeCore::Impl::ApplyClaim(const SlotClaim& claim) {
  if (claim.owner == table_.self_id() || table_.slots().HoldsExactly(claim.owner, claim.slots)) {
    return;
  }
  const std::optional<NodeId> head = ShardHead();
  const auto epoch_of = [&](const NodeId& id) { return table_.EpochAgainst(id, claim.owner); };
  const int held_before = table_.slots().CountOf(claim.owner);
  std::vector<SlotRebind> changes;
  // To change the map mostly takes a copy of it.
  if (table_.slots().WouldChange(claim, epoch_of)) {
    changes = table_.EditSlots().ApplyClaim(claim, epoch_of);
  }
  if (tracing_) {
    Trace(ClaimJudged{claim.owner, claim.config_epoch, claim.slots.Count(), held_before, changes});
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
  table_.facts(claim.owner).claim_saved_by = saves_.next();
  if (moved) {
    saves_.WantSoon(now_);
    if (IsPrimary()) claims_to_confirm_.insert(claim.owner);
  } else {
    saves_.Want(/*sync=*/true);
  }
  if (!lost_own.Empty()) LoseSlots(lost_own);
  Emit(SlotsRebound{std::move(changes)});
  if (!head_lost || table_.slots().CountOf(*head) > 0) return;
  // The node that took the last slot of our shard leads it now. Spec: "Hash slots configuration
  // propagation", and "Replica migration" for another shard's.
  // Differs from Redis: whoever leads our own shard goes before a stranger, in whatever order we
  // hear of them.
  const NodeView* own_head = View().PrimaryOf(self().shard);
  const NodeId next = own_head != nullptr ? own_head->id : claim.owner;
  const bool same_shard = SameShard(table_.Find(next)->shard, self().shard);
  if (!same_shard && !MayChangeShard()) return empty_shard_.OnLastSlotTaken(next);
  BecomeReplica(next,
                IsPrimary() ? RoleChanged::Cause::kReplaced : RoleChanged::Cause::kPrimaryReplaced);
}

// Whether this node may follow another shard because its own one has no slots left, as it seems.
bool NodeCore::Impl::MayChangeShard() const {
  if (!options_.allow_replica_migration) return false;
  if (IsPrimary()) return !ExpectsSlots(*slot_marks_.open());
  // A replica may hear of the slots that its primary gave away before those that it took. So it
  // waits for the word of its primary.
  return !HasSafeCopy();
}

// Its shard has lost the last slot earlier, when this node could not go.
void NodeCore::Impl::LeaveEmptyShard() {
  if (!empty_shard_.left_behind() || !options_.allow_replica_migration) return;
  const OpenSlots& open = IsPrimary() || !self().primary || table_.Find(*self().primary) == nullptr
                              ? *slot_marks_.open()
                              : table_.facts(*self().primary).open_slots;
  const std::optional<NodeId> next = empty_shard_.Advance(
      View(), ExpectsSlots(open), [this](const NodeId& id) { return table_.facts(id).claim_heard; },
      now_);
  if (!next) return;
  BecomeReplica(*next,
                IsPrimary() ? RoleChanged::Cause::kReplaced : RoleChanged::Cause::kPrimaryReplaced);
}

// A primary that was cut off and replaced may have got slots meanwhile that its successor does not
// take. Two primaries cannot share what the voters remember of one shard, so this one begins
// another.
void NodeCore::Impl::LeaveLostShard() {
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
  KnownNode& me = table_.Edit(table_.self_id(), /*config=*/true);
  me.shard = ShardId::Random(rng_);
  me.term = Epoch{};
  copy_sets_.OnNewRole();
  saves_.Want(/*sync=*/true);
  announce_ = true;
}

void NodeCore::Impl::OnUpdate(const SlotUpdate& update) {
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
    saves_.Want(/*sync=*/true);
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

void NodeCore::Impl::SendUpdate(const NodeId& to, const NodeId& owner) {
  const KnownNode* node = table_.Find(owner);
  if (node == nullptr || to == owner) return;
  SlotUpdate update;
  update.owner = owner;
  update.shard = node->shard;
  update.config_epoch = node->config_epoch;
  update.term = node->term;
  update.slots = table_.slots().SlotsOf(owner);
  update.slots.Remove(table_.slots().unclaimed());
  // About ourselves it must be durable first. About others it goes ahead of any answer, so that
  // a stale primary knows better before it can count the answer towards its lease.
  SendTo(to, std::move(update), owner == table_.self_id() ? Path::kDurable : Path::kPrompt);
}

// A replica that follows a primary which was replaced would never hear of it from that primary.
void NodeCore::Impl::TellStaleReplica(const Header& header) {
  if (!header.primary || header.shard.IsZero()) return;
  const NodeView* head = View().PrimaryOf(header.shard);
  if (head == nullptr || head->id == *header.primary || head->id == header.sender) return;
  if (std::tie(head->term, head->config_epoch) > std::tie(header.term, header.config_epoch)) {
    SendUpdate(header.sender, head->id);
  }
}

// Of two primaries of one epoch.
bool NodeCore::Impl::MovesOn(const Header& other) const {
  if (!SameShard(other.shard, self().shard)) return table_.self_id() < other.sender;
  if (self().term != other.term) return self().term > other.term;
  // Old and new primary of one shard: the id must not decide whose data survives. The one that
  // began the later history moves on; the slots follow it.
  const auto order = copy_.progress().history <=> other.progress.history;
  return order > 0 || (order == 0 && table_.self_id() < other.sender);
}

// A primary with slots hears that it was replaced when it loses them. One without slots can have
// been replaced, too, while the first ones were on their way to it.
void NodeCore::Impl::FollowSuccessor(const Header& header) {
  if (!IsPrimary() || !table_.OwnSlots().Empty() || options_.voting == Voting::kWitness) return;
  if (SameShard(header.shard, self().shard) && header.term > self().term) {
    BecomeReplica(header.sender, RoleChanged::Cause::kReplaced);
  }
}

// Spec: "Resolving config epoch conflicts".
void NodeCore::Impl::ResolveCollision(const Header& header) {
  if (!IsPrimary() || header.config_epoch < self().config_epoch) return;
  // Cut off from the voters, the primary that this node replaced has raised its config epoch once
  // more. What it wrote to others with that epoch as a token would keep this node out.
  const bool replaced = SameShard(header.shard, self().shard) && header.term < self().term;
  if (header.config_epoch != self().config_epoch && !replaced) return;
  const bool we_move_on = MovesOn(header);
  if (tracing_) {
    Trace(CollisionJudged{header.sender, header.config_epoch, SameShard(header.shard, self().shard),
                          we_move_on});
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
  SetOwnEpoch({epoch_.value().value + 1 + spread}, ConfigEpochChanged::Cause::kCollision,
              header.sender);
}

void NodeCore::Impl::SetOwnEpoch(Epoch epoch, ConfigEpochChanged::Cause cause,
                                 std::optional<NodeId> other) {
  const Epoch from = self().config_epoch;
  epoch_.Adopt(epoch);
  table_.Edit(table_.self_id(), /*config=*/true).config_epoch = epoch;
  saves_.Want(/*sync=*/true);
  announce_ = true;
  Emit(ConfigEpochChanged{cause, from, epoch, other});
}

Epoch NodeCore::Impl::GreatestEpoch() const {
  Epoch greatest = epoch_.value();
  for (const NodeId& id : table_.Ids()) greatest = std::max(greatest, table_.ConfigEpochOf(id));
  return greatest;
}

// Differs from Redis: equal to the maximum is not enough, another node may be so too.
bool NodeCore::Impl::OwnEpochIsUniqueMaximum() const {
  const Epoch mine = self().config_epoch;
  if (mine.value == 0 || mine != GreatestEpoch()) return false;
  const std::vector<NodeId> peers = table_.Peers();
  return std::none_of(peers.begin(), peers.end(), [&](const NodeId& id) {
    return table_.Find(id)->role == Role::kPrimary && table_.ConfigEpochOf(id) == mine;
  });
}

}  // namespace clusterkit
