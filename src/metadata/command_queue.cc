#include "metadata/command_queue.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "bare_node/own_role.h"
#include "bare_node/own_shard.h"
#include "bare_node/slot_transfers.h"
#include "base/status_macros.h"
#include "base/strings.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {
namespace {

using Kind = MetadataCommand::Kind;

std::string_view NameOf(Kind kind) {
  constexpr std::array<std::string_view, 10> kNames = {
      "add slots", "remove slots",  "take slots",      "finish an import",     "give slots away",
      "replicate", "forget a node", "recover a shard", "set the config epoch", "recover slots"};
  return kNames[static_cast<size_t>(kind)];
}

bool Imports(const OpenSlots& open) {
  return std::ranges::any_of(open.marks(), [](const auto& mark) {
    return mark.second.direction == SlotMigration::kImporting;
  });
}

}  // namespace

CommandQueue::CommandQueue(const Parts& parts, MetadataStore& metadata)
    : Part(parts),
      process_(parts.process),
      shard_(parts.shard),
      role_(parts.role),
      moves_(parts.moves),
      metadata_(metadata) {}

absl::Status CommandQueue::Add(MetadataCommand command, From from) {
  if (command.node.IsZero()) command.node = table_.self_id();
  const MetadataCommand* last = waiting_.empty() ? nullptr : &waiting_.back().command;
  const bool alike = last != nullptr && last->kind == command.kind && last->node == command.node &&
                     last->number == command.number;
  if (alike && last->slots == command.slots) return absl::OkStatus();
  if (alike && waiting_.size() > 1) {
    waiting_.back().command.slots.Add(command.slots);  // Only the first command has been sent.
    return absl::OkStatus();
  }
  if (waiting_.size() == kMostWaiting) {
    return absl::ResourceExhaustedError(absl::StrCat(
        kMostWaiting, " commands wait for the voters: check that a majority of them is running"));
  }
  command.id = process_.rng.Next() | 1;
  // To forget a voter, the controller may have to wait until the leases have run out.
  const absl::Duration patience = 2 * options_.node_timeout + options_.manual_failover_timeout;
  waiting_.push_back({std::move(command), from, now_ + patience});
  return absl::OkStatus();
}

// --- Commands ------------------------------------------------------------------------------------

absl::Status CommandQueue::AddSlots(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(role_.CheckMayOwnSlots());
  SlotSet others = slots;
  others.Remove(unbound_);
  CLUSTERKIT_RETURN_IF_ERROR(SlotMap(table_.slots()).Assign(others, table_.self_id()));
  CLUSTERKIT_RETURN_IF_ERROR(Add({others == slots ? Kind::kAddSlots : Kind::kTakeSlots, slots}));
  unbound_.Remove(slots);
  return absl::OkStatus();
}

absl::Status CommandQueue::RemoveSlots(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(SlotMap(table_.slots()).Unassign(slots));
  const SlotSet own = Common(slots, table_.OwnSlots());
  if (!own.Empty()) CLUSTERKIT_RETURN_IF_ERROR(Add({Kind::kRemoveSlots, own}));
  if (own != slots) {
    SlotSet others = slots;
    others.Remove(own);
    table_.EditSlots(others).Unassign(others).IgnoreError();
    hidden_until_ = now_ + options_.PingInterval();
  }
  unbound_.Add(slots);
  return absl::OkStatus();
}

absl::Status CommandQueue::CompleteImport(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(role_.CheckMayOwnSlots());
  return Add({Kind::kTakeSlots, slots});
}

absl::Status CommandQueue::FinishImport(const SlotSet& slots) {
  CLUSTERKIT_RETURN_IF_ERROR(role_.CheckMayOwnSlots());
  SlotSet open = metadata_.content().orphaned;
  for (const ShardDescriptor& source : metadata_.content().shards) {
    for (const Export& entry : source.exports) {
      if (entry.to == self().shard) open.Add(entry.slots);
    }
  }
  open = Common(open, slots);
  for (const Waiting& waiting : waiting_) {
    if (waiting.command.kind == Kind::kFinishImport) open.Remove(waiting.command.slots);
  }
  if (open.Empty()) return absl::OkStatus();
  return Add({Kind::kFinishImport, open, {}, metadata_.applied().stamp.number}, From::kNode);
}

absl::Status CommandQueue::BindSlots(const SlotSet& slots, const NodeId& owner) {
  CLUSTERKIT_RETURN_IF_ERROR(moves_.CheckNewOwner(owner));
  if (owner == table_.self_id()) return CompleteImport(slots);
  // redis-cli's fix removes a slot from this node's view, and then names its owner.
  if (slots.Intersects(unbound_)) hidden_until_ = now_;
  const SlotSet own = Common(slots, table_.OwnSlots());
  return own.Empty() ? absl::OkStatus() : Add({Kind::kGiveSlots, own, owner});
}

void CommandQueue::Replicate(const NodeId& primary, RoleChanged::Cause cause) {
  const From from = cause == RoleChanged::Cause::kCommand ? From::kOperator : From::kNode;
  const KnownNode* node = table_.Find(primary);
  const bool possible = node != nullptr && node->shard != self().shard;
  if (possible && !IsPrimary() && !role_.MayDropCopy()) {
    if (from == From::kOperator) shard_.copy_exit.Follow(primary);
    return;
  }
  shard_.copy_exit.Follow(std::nullopt);
  if (!possible) return;
  move_cause_ = cause;
  Add({Kind::kReplicate, {}, primary, shard_.copy.status().copy}, from).IgnoreError();
}

// --- What follows by itself ----------------------------------------------------------------------

void CommandQueue::OnCron() {
  if (const std::optional<NodeId> next = shard_.copy_exit.next_primary()) {
    return Replicate(*next, RoleChanged::Cause::kCommand);
  }
  const std::optional<NodeId> orphan = shard_.migration.Evaluate(View(), now_);
  if (orphan && !Has(Kind::kReplicate)) Replicate(*orphan, RoleChanged::Cause::kOrphan);
}

// A shard that has lost its last slot follows the shard that took the slot, as in Redis.
void CommandQueue::FollowSuccessor() {
  const ShardDescriptor* shard = metadata_.own_shard();
  const KnownNode* successor = table_.Find(*successor_);
  if (shard == nullptr || !shard->slots.Empty() || successor == nullptr ||
      successor->shard == shard->id || !options_.allow_replica_migration) {
    return successor_.reset();
  }
  if (IsPrimary() && waiting_.empty() && !Imports(*shard_.slot_marks.open())) {
    Replicate(*std::exchange(successor_, std::nullopt), RoleChanged::Cause::kReplaced);
  }
}

void CommandQueue::EndFinished() {
  const Member* member = metadata_.content().Find(table_.self_id());
  while (!waiting_.empty()) {
    const Waiting& first = waiting_.front();
    const bool done = member != nullptr && member->last_command == first.command.id;
    if (!done && now_ < first.until) return;
    const std::string why =
        done ? member->refusal : "no answer came in time, and the command may still take effect";
    if (!why.empty() && first.from == From::kOperator) {
      telemetry_.Tell({RecordEvent::Kind::kRefused,
                       absl::StrCat("the voters did not let this node ",
                                    Av(NameOf(first.command.kind)), ": ", absl::CHexEscape(why))});
    }
    if (first.command.kind == Kind::kReplicate) move_cause_ = RoleChanged::Cause::kPrimaryReplaced;
    waiting_.pop_front();
  }
}

std::optional<MetadataCommand> CommandQueue::Advance() {
  EndFinished();
  if (successor_) FollowSuccessor();
  if (waiting_.empty() || !metadata_.admitted()) return std::nullopt;
  MetadataCommand first = waiting_.front().command;
  // A node that was just introduced is about to become a member.
  if (table_.Find(first.node) != nullptr && metadata_.content().Find(first.node) == nullptr)
    return std::nullopt;
  first.after = metadata_.content().Find(table_.self_id())->last_command;
  return first;
}

void CommandQueue::Withdraw(Kind kind) {
  std::erase_if(waiting_, [&](const Waiting& one) {
    return one.command.kind == kind && one.from == From::kNode;
  });
}

bool CommandQueue::Awaited() const {
  const auto awaited = [](const Waiting& waiting) { return waiting.from == From::kOperator; };
  return std::ranges::any_of(waiting_, awaited);
}

bool CommandQueue::Has(Kind kind) const {
  return std::ranges::any_of(waiting_,
                             [&](const Waiting& one) { return one.command.kind == kind; });
}

}  // namespace clusterkit::metadata
