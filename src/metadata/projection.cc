#include "metadata/projection.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "membership/connections.h"
#include "membership/heartbeats.h"
#include "membership/outbox.h"
#include "membership/own_role.h"
#include "membership/peers.h"
#include "metadata/bootstrap/seed_dialer.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {

Projection::Projection(const Parts& parts, MetadataStore& metadata)
    : Part(parts),
      connections_(parts.connections),
      outbox_(parts.outbox),
      heartbeats_(parts.heartbeats),
      peers_(parts.peers),
      role_(parts.role),
      seeds_(parts.seeds),
      metadata_(metadata) {}

Projection::Changes Projection::FindChanges() {
  const Content& content = metadata_.content();
  Changes changes;
  // Which shard is this node's own decides which slots are bound.
  const Member* own = content.Find(table_.self_id());
  const Member* was = shown_ == nullptr ? nullptr : shown_->Find(table_.self_id());
  const bool other_id = (own == nullptr) != (was == nullptr) || (own && own->id != was->id);
  const bool other_kind = shown_ != nullptr && shown_->hosted.empty() != content.hosted.empty();
  changes.everything =
      std::exchange(invalidated_, false) || !content.sparse || other_id || other_kind;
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

void Projection::Apply(Participant& participant) {
  SlotSet lost = table_.OwnSlots();
  epoch_.Adopt(metadata_.content().epoch);
  const Changes changes = FindChanges();
  AddMembers(changes);
  for (const Member* member : changes.members) PlacePeer(*member);
  SlotsRebound rebound = BindSlots(changes, participant);
  lost.Remove(table_.OwnSlots());
  // Only gossip counts a voter's turns.
  if (self().voter_turn != 1) table_.Edit(table_.self_id()).voter_turn = 1;
  participant.Assume(std::move(rebound), lost);
  RemoveDeparted(changes);
  shown_ = metadata_.applied().content;
  outbox_.SaveLater();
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
  // The nodes of a service follow nobody, whichever shard of their own the metadata gives them.
  const bool leads = shard.primary == known->id || !metadata_.content().hosted.empty();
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

SlotsRebound Projection::BindSlots(const Changes& changes, const Participant& participant) {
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
    if (own && !shard->hosted && metadata_.own_shard() != shard) continue;
    const SlotSet slots = own ? participant.SlotsToShow(*shard) : SlotSet(shard->slots);
    unbound.Remove(slots);
    // The node of a hosted primary owns the slots of all shards that it leads.
    const bool bound = shard->hosted
                           ? Common(slots, table_.slots().SlotsOf(shard->primary)) == slots
                           : table_.slots().HoldsExactly(shard->primary, slots);
    if (bound) continue;
    slots.ForEach([&](SlotId slot) {
      const NodeId* owner = table_.slots().OwnerOf(slot);
      if (owner != nullptr && *owner == shard->primary) return;
      rebound.changes.push_back(
          {slot, owner == nullptr ? std::nullopt : std::optional(*owner), shard->primary});
    });
    table_.EditSlots(slots, shard->primary).Bind(slots, shard->primary);
  }
  if (table_.slots().AssignedCount() == 0) return rebound;
  SlotSet rest;
  unbound.ForEach([&](SlotId slot) {
    if (table_.slots().OwnerOf(slot) != nullptr) rest.Add(slot);
  });
  if (!rest.Empty()) table_.EditSlots(rest).Unassign(rest).IgnoreError();
  if (!std::ranges::is_sorted(rebound.changes, {}, &SlotRebind::slot))
    std::ranges::sort(rebound.changes, {}, &SlotRebind::slot);
  return rebound;
}

}  // namespace clusterkit::metadata
