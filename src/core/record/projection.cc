#include "core/record/projection.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "core/connections.h"
#include "core/effect_runner.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_role.h"
#include "core/own_shard.h"
#include "core/peers.h"
#include "core/seeds/seed_dialer.h"
#include "core/slot_transfers.h"
#include "model/slot_sets.h"

namespace clusterkit::record {

Projection::Projection(const Platform& platform, MetadataStore& metadata)
    : Part(platform),
      process_(platform.process),
      shard_(platform.shard),
      connections_(platform.connections),
      outbox_(platform.outbox),
      heartbeats_(platform.heartbeats),
      effects_(platform.effects),
      peers_(platform.peers),
      role_(platform.role),
      moves_(platform.moves),
      seeds_(platform.seeds),
      metadata_(metadata) {}

Projection::Changes Projection::FindChanges() {
  const Content& content = metadata_.content();
  Changes changes;
  // Which row is this node's own decides which slots are bound.
  const Member* own = content.Find(table_.self_id());
  const Member* was = shown_ == nullptr ? nullptr : shown_->Find(table_.self_id());
  const bool other_seat = (own == nullptr) != (was == nullptr) || (own && own->seat != was->seat);
  changes.everything = std::exchange(doubted_, false) || !content.sparse || other_seat;
  if (changes.everything) {
    for (const Member& member : content.members) changes.members.push_back(&member);
    for (const Row& row : content.rows) changes.rows.push_back(&row);
    changes.gone = table_.Peers();
    changes.freed = SlotSet::Of({SlotId{0}, SlotId{kSlotCount - 1}});
    return changes;
  }
  absl::btree_set<NodeId> members;
  content.members.ForEachChange(shown_->members, [&](const Member* before, const Member* member) {
    if (member != nullptr) {
      members.insert(member->seat.node);
    } else {
      changes.gone.push_back(before->seat.node);
    }
  });
  content.rows.ForEachChange(shown_->rows, [&](const Row* before, const Row* row) {
    if (before != nullptr) before->slots.AddTo(changes.freed);
    if (row == nullptr) return;
    changes.rows.push_back(row);
    for (const NodeId& id : metadata_.index().NodesOf(row->shard)) members.insert(id);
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
  const Row* row = metadata_.own_row();
  for (const SlotRebind& change : rebound.changes) {
    if (row != nullptr && row->slots.Empty() && head && change.from == head)
      outcome.heir = change.to;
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
    if (table_.Find(member.seat.node) != nullptr) continue;
    if (table_.size() >= options_.max_nodes) {
      Doubt();
      continue;
    }
    KnownNode node;
    node.id = member.seat.node;
    node.shard = member.shard;
    node.bus = member.bus;
    node.client = member.client;
    if (member.witness) node.voting = Voting::kWitness;
    peers_.Add(std::move(node), NodeAdded::By::kGossip);
  }
  connections_.DialDue();
}

void Projection::PlacePeer(const Member& member) {
  const KnownNode* known = table_.Find(member.seat.node);
  if (known == nullptr || known == &self()) return;
  const Row& row = *metadata_.content().Find(member.shard);
  const bool leads = row.primary == known->id;
  const std::optional<NodeId> primary = leads ? std::nullopt : std::optional(row.primary);
  const Epoch config_epoch = leads ? row.config_epoch : Epoch{};
  const Role role = leads ? Role::kPrimary : Role::kReplica;
  const bool same_role = known->role == role && known->primary == primary;
  const bool same_shard = known->shard == row.shard;
  if (same_role && same_shard && known->term == row.term && known->config_epoch == config_epoch)
    return;
  KnownNode& node = table_.Edit(known->id, /*config=*/true);
  node.shard = row.shard;
  node.role = role;
  node.primary = primary;
  node.term = row.term;
  node.config_epoch = config_epoch;
  if (same_role) return;
  Emit(RoleChanged{leads ? RoleChanged::Cause::kElected : RoleChanged::Cause::kReplaced, node.id,
                   role, primary, !leads && !same_shard, row.config_epoch});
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
      journal_.Tell({RecordEvent::Kind::kRetired,
                     absl::StrCat("node ", id.ToHex(), " is gone, and was retired")});
    }
    // This last heartbeat tells the node of its removal.
    if (Link* link = HostIsStalled() ? nullptr : connections_.Any(id)) {
      heartbeats_.Send(*link, Heartbeat::Kind::kPong, 0);
    }
    seeds_.OnRemoved(id);
    Drop(id, metadata_.agreement().consensus().controller());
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
  const std::pair hidden(process_.owner->hides_revocation, process_.owner->hides_term);
  return std::exchange(hidden_, hidden) != hidden;
}

SlotSet Projection::Unreleased(const Row& own) const {
  if (hidden_.second == own.term) return {};
  SlotSet slots = own.slots;
  if (own.revocation && own.revocation->at == hidden_.first.at) slots.Remove(hidden_.first.slots);
  return slots;
}

SlotsRebound Projection::BindSlots(const Changes& changes) {
  SlotsRebound rebound;
  SlotSet unbound = changes.freed;
  // In the order of slots, the event seldom needs sorting.
  std::vector<const Row*> rows = changes.rows;
  std::erase_if(rows, [](const Row* row) { return row->slots.Empty(); });
  std::ranges::sort(rows, {}, [](const Row* row) { return row->slots.Ranges().front().first; });
  for (const Row* row : rows) {
    const bool own = row->primary == table_.self_id();
    if (table_.Find(row->primary) == nullptr) continue;
    if (own && metadata_.own_row() != row) continue;
    const SlotSet slots = own ? Unreleased(*row) : SlotSet(row->slots);
    unbound.Remove(slots);
    if (table_.slots().HoldsExactly(row->primary, slots)) continue;
    slots.ForEach([&](SlotId slot) {
      const NodeId* owner = table_.slots().OwnerOf(slot);
      if (owner != nullptr && *owner == row->primary) return;
      rebound.changes.push_back(
          {slot, owner == nullptr ? std::nullopt : std::optional(*owner), row->primary});
    });
    table_.EditSlots(slots, row->primary).Bind(slots, row->primary);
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
  const Row* row = metadata_.own_row();
  if (row != nullptr && row->primary == table_.self_id()) return Lead(*row, asked.new_history);
  shard_.copy_sets.OnNewRole();
  // A node that is no member keeps its data, and goes on following its shard.
  if (row == nullptr && self().voting != Voting::kWitness)
    row = metadata_.content().Find(self().shard);
  if (row == nullptr && self().primary) row = metadata_.content().RowOf(*self().primary);
  if (row != nullptr && row->primary != table_.self_id()) Follow(*row, asked.move);
  return false;
}

void Projection::Follow(const Row& row, RoleChanged::Cause move) {
  if (table_.Find(row.primary) == nullptr) return;  // Beyond Options::max_nodes.
  if (self().primary != row.primary || self().shard != row.shard) {
    using Cause = RoleChanged::Cause;
    Cause cause = IsPrimary() ? Cause::kReplaced : Cause::kPrimaryReplaced;
    if (self().shard != row.shard) cause = move;
    role_.BecomeReplica(row.primary, cause);
  }
  // A greater term is that of a takeover which the switch to the metadata has not heard of.
  if (self().term == row.term) return;
  role_.SetTerm(row.term);
  heartbeats_.Announce();
}

bool Projection::Lead(const Row& row, bool new_history) {
  const bool holds = row.elected_process == process_.incarnation &&
                     row.elected_copy == shard_.copy.status().copy && metadata_.admitted() &&
                     !options_.group;
  const bool elected = holds && row.term > self().term;
  const Epoch from = self().config_epoch;
  const bool promoted = !IsPrimary() || self().shard != row.shard;
  if (elected) {
    const int quorum = static_cast<int>(metadata_.applied().voters.votes()) / 2 + 1;
    Emit(ElectionEnded{ElectionEnded::How::kWon, row.term, quorum, quorum, row.in_sync,
                       row.unclean});
  }
  if (promoted) Promote(row);
  if (row.term > self().term) {
    role_.SetTerm(row.term);
    heartbeats_.Announce();
  }
  if (row.config_epoch > self().config_epoch) {
    using Cause = ConfigEpochChanged::Cause;
    const Cause other = new_history ? Cause::kDataLost : Cause::kImport;
    role_.SetConfigEpoch(row.config_epoch, elected ? Cause::kElection : other, std::nullopt);
  } else if (promoted) {
    Emit(ConfigEpochChanged{ConfigEpochChanged::Cause::kElection, from, self().config_epoch, {}});
  }
  if (elected) {
    const CopySet& set = row.in_sync;
    shard_.copy_sets.OnElected(row.term, {!set.open(), set.tainted || row.unclean});
  } else if (!holds) {
    shard_.copy_sets.OnNewRole();
  }
  return elected;
}

void Projection::Promote(const Row& row) {
  const std::optional<NodeId> former = self().primary;
  const bool other_shard = self().shard != row.shard;
  if (other_shard) role_.RenameShard(row.shard);
  role_.BecomePrimary(std::max(row.config_epoch, self().config_epoch), row.term);
  if (other_shard) {
    shard_.copy.OnNewRole(/*data_kept=*/false);
  } else if (former) {
    effects_.Carry(shard_.slot_marks.Adopt(table_.facts(*former).open_slots, table_.self_id()));
    // The former primary may have called a move off since it last spoke to this node.
    SlotSet stay = row.slots;
    for (const Export& entry : row.exports) stay.Remove(entry.slots);
    effects_.Carry(shard_.slot_marks.Close(stay, SlotMigrationChanged::Cause::kPromoted));
  }
  Emit(RoleChanged{RoleChanged::Cause::kElected, table_.self_id(), Role::kPrimary, std::nullopt,
                   other_shard, self().config_epoch});
}

}  // namespace clusterkit::record
