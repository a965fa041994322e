#include "metadata/projection.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "bare_node/own_role.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_transfers.h"
#include "membership/connections.h"
#include "membership/effect_runner.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/peers.h"
#include "metadata/bootstrap/seed_dialer.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {

Projection::Projection(const Parts& parts, MetadataStore& metadata)
    : Part(parts),
      process_(parts.process),
      shard_(parts.shard),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      effects_(parts.effects),
      peers_(parts.peers),
      role_(parts.role),
      moves_(parts.moves),
      seeds_(parts.seeds),
      metadata_(metadata) {}

Projection::Changes Projection::FindChanges() {
  const Content& content = metadata_.content();
  Changes changes;
  // Which shard is this node's own decides which slots are bound.
  const Member* own = content.Find(table_.self_id());
  const Member* was = shown_ == nullptr ? nullptr : shown_->Find(table_.self_id());
  const bool other_id = (own == nullptr) != (was == nullptr) || (own && own->id != was->id);
  changes.everything = std::exchange(invalidated_, false) || !content.sparse || other_id;
  if (changes.everything) {
    for (const Member& member : content.members) changes.members.push_back(&member);
    for (const ShardDescriptor& shard : content.shards) changes.shards.push_back(&shard);
    changes.gone = table_.Peers();
    changes.freed = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
    return changes;
  }
  absl::btree_set<NodeId> members;
  content.members.ForEachChange(shown_->members, [&](const Member* before, const Member* member) {
    if (member != nullptr) {
      members.insert(member->id.node);
    } else {
      changes.gone.push_back(before->id.node);
    }
  });
  content.shards.ForEachChange(shown_->shards,
                               [&](const ShardDescriptor* before, const ShardDescriptor* shard) {
                                 if (before != nullptr) before->slots.AddTo(changes.freed);
                                 if (shard == nullptr) return;
                                 changes.shards.push_back(shard);
                                 for (const NodeId& id : metadata_.index().NodesOf(shard->id))
                                   members.insert(id);
                               });
  for (const NodeId& id : members) changes.members.push_back(content.Find(id));
  return changes;
}

Projection::Outcome Projection::Apply(const Asked& asked) {
  const Content& content = metadata_.content();
  const std::optional<NodeId> head = topology_.ShardHead();
  const SlotSet own_before = table_.OwnSlots();
  epoch_.Adopt(content.epoch);
  const Changes changes = FindChanges();
  AddMembers(changes);
  for (const Member* member : changes.members) PlacePeer(*member);
  SlotsRebound rebound = BindSlots(changes);
  SlotSet lost = own_before;
  lost.Remove(table_.OwnSlots());
  if (!lost.Empty()) moves_.OnLost(lost);

  Outcome outcome;
  outcome.elected = PlaceSelf(asked);
  const ShardDescriptor* shard = metadata_.own_shard();
  for (const SlotRebind& change : rebound.changes) {
    if (shard != nullptr && shard->slots.Empty() && head && change.from == head)
      outcome.successor = change.to;
  }
  if (!rebound.changes.empty()) Emit(std::move(rebound));
  // A slot that the metadata gives to this shard never goes back, so its mark is needless.
  for (const OpenSlots::Group& group : shard_.slot_marks.open()->Groups()) {
    if (group.mark.direction != SlotMigration::kImporting) continue;
    effects_.Carry(shard_.slot_marks.Close(Common(group.slots, table_.OwnSlots()),
                                           SlotMigrationChanged::Cause::kOwnerMoved));
  }
  RemoveDeparted(changes);
  shown_ = metadata_.applied().content;
  outbox_.SaveLater();
  return outcome;
}

// --- Peers ---------------------------------------------------------------------------------------

void Projection::AddMembers(const Changes& changes) {
  for (const Member* changed : changes.members) {
    const Member& member = *changed;
    if (table_.Find(member.id.node) != nullptr) continue;
    if (table_.size() >= options_.max_nodes) {
      Invalidate();
      continue;
    }
    KnownNode node;
    node.id = member.id.node;
    node.shard = member.shard;
    node.bus = member.bus;
    node.client = member.client;
    if (member.witness) node.voting = Voting::kWitness;
    peers_.Add(std::move(node), NodeAdded::By::kGossip);
  }
  connections_.DialDue();
}

void Projection::PlacePeer(const Member& member) {
  const KnownNode* known = table_.Find(member.id.node);
  if (known == nullptr || known == &self()) return;
  const ShardDescriptor& shard = *metadata_.content().Find(member.shard);
  const bool leads = shard.primary == known->id;
  const std::optional<NodeId> primary = leads ? std::nullopt : std::optional(shard.primary);
  const Epoch config_epoch = leads ? shard.config_epoch : Epoch{};
  const Role role = leads ? Role::kPrimary : Role::kReplica;
  const bool same_role = known->role == role && known->primary == primary;
  const bool same_shard = known->shard == shard.id;
  if (same_role && same_shard && known->term == shard.term && known->config_epoch == config_epoch)
    return;
  KnownNode& node = table_.Edit(known->id, /*config=*/true);
  node.shard = shard.id;
  node.role = role;
  node.primary = primary;
  node.term = shard.term;
  node.config_epoch = config_epoch;
  if (same_role) return;
  Emit(RoleChanged{leads ? RoleChanged::Cause::kElected : RoleChanged::Cause::kReplaced, node.id,
                   role, primary, !leads && !same_shard, shard.config_epoch});
}

void Projection::RemoveDeparted(const Changes& changes) {
  const Content& content = metadata_.content();
  // A member that has not seen a departure yet cannot tell it from a later return.
  const auto departed = [&](const NodeId& id) {
    if (content.Find(id) != nullptr) return false;
    return shown_ != nullptr ? shown_->Find(id) != nullptr : content.FindDeparted(id) != nullptr;
  };
  for (const NodeId& id : changes.gone) {
    if (!departed(id) || id == table_.self_id() || table_.Find(id) == nullptr) continue;
    const Departed* entry = content.FindDeparted(id);
    if (entry != nullptr && entry->retired) {
      telemetry_.Tell({RecordEvent::Kind::kRetired,
                       absl::StrCat("node ", id.ToHex(), " is gone, and was retired")});
    }
    // This last heartbeat tells the node of its removal.
    if (Link* link = HostIsStalled() ? nullptr : connections_.Any(id)) {
      heartbeats_.Send(*link, Heartbeat::Kind::kPong, 0);
    }
    seeds_.OnRemoved(id);
    Drop(id, metadata_.raft_driver().raft().controller());
  }
}

void Projection::Drop(const NodeId& node, std::optional<NodeId> told_by) {
  if (self().primary == node) {
    role_.BecomePrimary(epoch_.value(), self().term);
    Emit(RoleChanged{RoleChanged::Cause::kPrimaryReplaced, table_.self_id(), Role::kPrimary,
                     std::nullopt, false, self().config_epoch});
  }
  if (told_by == table_.self_id()) told_by.reset();
  peers_.Remove(node, told_by);
}

// --- Slots ---------------------------------------------------------------------------------------

bool Projection::TakeReleases() {
  if (process_.owner == nullptr) return false;
  const std::pair hidden(process_.owner->released_slots, process_.owner->resigned_term);
  return std::exchange(hidden_, hidden) != hidden;
}

SlotSet Projection::Unreleased(const ShardDescriptor& own) const {
  if (hidden_.second == own.term) return {};
  SlotSet slots = own.slots;
  if (own.revocation && own.revocation->at == hidden_.first.at) slots.Remove(hidden_.first.slots);
  return slots;
}

SlotsRebound Projection::BindSlots(const Changes& changes) {
  SlotsRebound rebound;
  SlotSet unbound = changes.freed;
  // In the order of slots, the event seldom needs sorting.
  std::vector<const ShardDescriptor*> shards = changes.shards;
  std::erase_if(shards, [](const ShardDescriptor* shard) { return shard->slots.Empty(); });
  std::ranges::sort(
      shards, {}, [](const ShardDescriptor* shard) { return shard->slots.Ranges().front().first; });
  for (const ShardDescriptor* shard : shards) {
    const bool own = shard->primary == table_.self_id();
    if (table_.Find(shard->primary) == nullptr) continue;
    if (own && metadata_.own_shard() != shard) continue;
    const SlotSet slots = own ? Unreleased(*shard) : SlotSet(shard->slots);
    unbound.Remove(slots);
    if (table_.slots().HoldsExactly(shard->primary, slots)) continue;
    slots.ForEach([&](SlotId slot) {
      const NodeId* owner = table_.slots().OwnerOf(slot);
      if (owner != nullptr && *owner == shard->primary) return;
      rebound.changes.push_back(
          {slot, owner == nullptr ? std::nullopt : std::optional(*owner), shard->primary});
    });
    table_.EditSlots(slots, shard->primary).Bind(slots, shard->primary);
  }
  if (table_.slots().AssignedCount() == 0) return rebound;  // As always with hosted shards.
  SlotSet rest;
  unbound.ForEach([&](SlotId slot) {
    if (table_.slots().OwnerOf(slot) != nullptr) rest.Add(slot);
  });
  if (!rest.Empty()) table_.EditSlots(rest).Unassign(rest).IgnoreError();
  if (!std::ranges::is_sorted(rebound.changes, {}, &SlotRebind::slot))
    std::ranges::sort(rebound.changes, {}, &SlotRebind::slot);
  return rebound;
}

// --- This node -----------------------------------------------------------------------------------

bool Projection::PlaceSelf(const Asked& asked) {
  if (self().voter_turn != 1) table_.Edit(table_.self_id()).voter_turn = 1;
  const ShardDescriptor* shard = metadata_.own_shard();
  if (shard != nullptr && shard->primary == table_.self_id())
    return Lead(*shard, asked.new_history);
  shard_.copy_sets.OnNewRole();
  // A node that is no member keeps its data, and goes on following its shard.
  if (shard == nullptr && self().voting != Voting::kWitness)
    shard = metadata_.content().Find(self().shard);
  if (shard == nullptr && self().primary) shard = metadata_.content().ShardOf(*self().primary);
  if (shard != nullptr && shard->primary != table_.self_id()) Follow(*shard, asked.move);
  return false;
}

void Projection::Follow(const ShardDescriptor& shard, RoleChanged::Cause move) {
  if (table_.Find(shard.primary) == nullptr) return;  // Beyond Options::max_nodes.
  if (self().primary != shard.primary || self().shard != shard.id) {
    using Cause = RoleChanged::Cause;
    Cause cause = IsPrimary() ? Cause::kReplaced : Cause::kPrimaryReplaced;
    if (self().shard != shard.id) cause = move;
    role_.BecomeReplica(shard.primary, cause);
  }
  // A greater term is that of a takeover which the switch to the metadata has not heard of.
  if (self().term == shard.term) return;
  role_.SetTerm(shard.term);
  heartbeats_.Announce();
}

bool Projection::Lead(const ShardDescriptor& shard, bool new_history) {
  const bool holds = shard.elected_process == process_.incarnation &&
                     shard.elected_copy == shard_.copy.status().copy && metadata_.admitted() &&
                     !options_.group;
  const bool elected = holds && shard.term > self().term;
  const Epoch from = self().config_epoch;
  const bool promoted = !IsPrimary() || self().shard != shard.id;
  if (elected) {
    const int quorum = static_cast<int>(metadata_.applied().voters.votes()) / 2 + 1;
    Emit(ElectionEnded{ElectionEnded::How::kWon, shard.term, quorum, quorum, shard.in_sync,
                       shard.unclean});
  }
  if (promoted) Promote(shard);
  if (shard.term > self().term) {
    role_.SetTerm(shard.term);
    heartbeats_.Announce();
  }
  if (shard.config_epoch > self().config_epoch) {
    using Cause = ConfigEpochChanged::Cause;
    const Cause other = new_history ? Cause::kDataLost : Cause::kImport;
    role_.SetConfigEpoch(shard.config_epoch, elected ? Cause::kElection : other, std::nullopt);
  } else if (promoted) {
    Emit(ConfigEpochChanged{ConfigEpochChanged::Cause::kElection, from, self().config_epoch, {}});
  }
  if (elected) {
    const CopySet& set = shard.in_sync;
    shard_.copy_sets.OnElected(shard.term, {!set.open(), set.tainted || shard.unclean});
  } else if (!holds) {
    shard_.copy_sets.OnNewRole();
  }
  return elected;
}

void Projection::Promote(const ShardDescriptor& shard) {
  const std::optional<NodeId> former = self().primary;
  const bool other_shard = self().shard != shard.id;
  if (other_shard) role_.RenameShard(shard.id);
  role_.BecomePrimary(std::max(shard.config_epoch, self().config_epoch), shard.term);
  if (other_shard) {
    shard_.copy.OnNewRole(/*data_kept=*/false);
  } else if (former) {
    effects_.Carry(shard_.slot_marks.Adopt(table_.facts(*former).open_slots, table_.self_id()));
    // The former primary may have called a move off since it last spoke to this node.
    SlotSet stay = shard.slots;
    for (const Export& entry : shard.exports) stay.Remove(entry.slots);
    effects_.Carry(shard_.slot_marks.Close(stay, SlotMigrationChanged::Cause::kPromoted));
  }
  Emit(RoleChanged{RoleChanged::Cause::kElected, table_.self_id(), Role::kPrimary, std::nullopt,
                   other_shard, self().config_epoch});
}

}  // namespace clusterkit::metadata
