#include "engine/record/proposal.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "model/slot_sets.h"

namespace clusterkit::record {
namespace {

using Kind = MetadataCommand::Kind;

// A node that joins cannot use up the epochs of the cluster.
constexpr uint64_t kLongestEpochStep = uint64_t{1} << 32;

SlotSet Without(SlotSet slots, const SlotSet& others) {
  slots.Remove(others);
  return slots;
}

SlotSet ExportedTo(const std::vector<Export>& exports, const ShardId& target) {
  const auto found = std::ranges::find(exports, target, &Export::to);
  return found == exports.end() ? SlotSet() : found->slots;
}

void Strike(Row& row, const SlotSet& slots) {
  row.slots.Remove(slots);
  for (Export& entry : row.exports) entry.slots.Remove(slots);
  std::erase_if(row.exports, [](const Export& entry) { return entry.slots.Empty(); });
}

bool Names(const CopySet& set, const NodeId& node) { return !set.open() && set.AdmitsCopyAt(node); }

}  // namespace

Proposal::Proposal(const Version& last)
    : number_(last.stamp.number + 1), voters_(last.voters), last_(last.content), content_(*last_) {
  content_.mark = 0;
}

std::shared_ptr<const Content> Proposal::Take() {
  content_.members.ShareWith(last_->members);
  content_.hosted.ShareWith(last_->hosted);
  content_.rows.ShareWith(last_->rows);
  return std::make_shared<Content>(std::move(content_));
}

// --- Members -------------------------------------------------------------------------------------

void Proposal::Join(Member member, const JoinRequest& request, size_t max_members) {
  const NodeId id = member.seat.node;
  const Row* wanted = content_.Find(request.shard);
  if (content_.IsHosted(id) || (wanted != nullptr && content_.IsHosted(wanted->primary))) return;
  if (content_.group && wanted != nullptr && wanted->primary != id) return;
  Member* known = content_.Find(id);
  if (known != nullptr) {
    if (known->seat.life != request.replaces || known->seat == member.seat) return;
  } else if (content_.members.size() >= std::min(max_members, kMaxMembers) ||
             request.shard.IsZero() ||
             (!request.primary && content_.Find(request.shard) == nullptr)) {
    return;
  }
  changed_ = true;
  const uint64_t step = std::max(request.epoch, content_.epoch).value - content_.epoch.value;
  content_.epoch.value += std::min(step, kLongestEpochStep);
  if (known == nullptr) {
    std::erase_if(content_.departed, [&](const Departed& gone) { return gone.id == id; });
    known = &content_.members.Insert(std::move(member));
  } else {
    Reassign(member.seat);
    if (content_.group) Seize(id);
    content_.removed_at = number_;  // The former life may hold a lease, and answers no more.
    if (!request.anew || request.shard.IsZero()) {
      if (RowOf(id).primary == id) Reappoint(RowOf(id));
      return;
    }
    EvictAll(id);
    LeaveRow(id);
  }
  Enter(*known, request.shard);
  if (RowOf(id).primary == id && !known->witness && !request.slots.Empty() && !content_.group)
    Transfer(Without(request.slots, content_.Owned()), id);
}

void Proposal::Enter(Member& member, const ShardId& shard) {
  member.shard = shard;
  if (content_.Find(shard) != nullptr) return;
  Row row{shard, member.seat.node};
  row.config_epoch = NextEpoch();
  row.fenced_at = number_;
  content_.rows.Insert(std::move(row));
}

// The successor of a primary is not elected by this: it leads only if its copy is in sync.
void Proposal::LeaveRow(const NodeId& node) {
  Row& row = RowOf(node);
  if (row.primary != node) return;
  const Member* heir = nullptr;
  for (const Member& other : content_.IsHosted(node) ? content().hosted : content().members) {
    if (other.shard != row.shard || other.seat.node == node) continue;
    if (heir == nullptr || Names(row.in_sync, other.seat.node)) heir = &other;
  }
  if (heir != nullptr) return Appoint(row, NodeId(heir->seat.node));
  content_.orphaned.Add(row.slots);
  content_.rows.Erase(row.shard);
}

void Proposal::Appoint(Row& row, const NodeId& primary) {
  row.primary = primary;
  row.successor = {};
  content_.Find(primary)->leaving = false;
  row.term = row.config_epoch = NextEpoch();
  row.elected_process = row.elected_copy = 0;
  row.unclean = false;
  row.fenced_at = number_;
}

// The primary has a new life. Its former life may still run, and waits for no copy at "its" node.
void Proposal::Reappoint(Row& row) {
  Appoint(row, NodeId(row.primary));
  row.unvouched_at = number_;
}

void Proposal::Remove(const NodeId& node, bool retired) {
  changed_ = true;
  if (content_.group) Seize(node);
  EvictAll(node);
  LeaveRow(node);
  content_.members.Erase(node);
  if (content_.departed.size() == kMaxDeparted) content_.departed.erase(content_.departed.begin());
  content_.departed.push_back({node, retired});
}

void Proposal::SetVoters(VoterList voters) {
  voters_ = std::move(voters);
  Edit().voters_at = number_;
}

bool Proposal::Votes(const NodeId& node) const {
  return std::ranges::binary_search(voters_, node, {}, &Seat::node);
}

bool Proposal::HoldsData(const NodeId& node) const {
  const Row& row = *content_.RowOf(node);
  return (row.primary == node && !row.slots.Empty()) || !content_.HostedBy(node).empty() ||
         (Names(row.in_sync, node) && content_.HasData(row));
}

// --- Primaries and in-sync sets ------------------------------------------------------------------

void Proposal::Elect(const ElectRequest& request) {
  if (content_.Find(request.candidate) == nullptr || content_.group) return;
  Row& row = RowOf(request.candidate);
  const bool own_place = request.cause >= ElectRequest::Cause::kOwnPlace;
  if (own_place != (row.primary == request.candidate)) return;
  if (request.cause == ElectRequest::Cause::kNewHistory) {
    if (request.rests_on != row.config_epoch) return;
    row.config_epoch = NextEpoch();
    changed_ = true;
    return;
  }
  const bool in_sync = row.in_sync.Admits({request.candidate, request.copy});
  if (request.rests_on != row.term || (!in_sync && !request.anyway)) return;
  changed_ = true;
  const uint64_t fenced_before = row.fenced_at;
  Appoint(row, request.candidate);
  if (own_place) row.fenced_at = fenced_before;  // The primary keeps its lease.
  row.elected_process = request.process;
  row.elected_copy = request.copy;
  row.most_copies = std::max<uint64_t>(row.most_copies, 1);
  // No former primary of a shard that waits for its first slots has anything to serve.
  const bool has_served = !row.slots.Empty() || !content_.IsSplitting(row);
  if (has_served && (!in_sync || row.in_sync.open())) row.unvouched_at = number_;
  row.in_sync.tainted = row.in_sync.tainted || !in_sync;
  row.unclean = !in_sync || (row.in_sync.open() && row.in_sync.tainted);
}

void Proposal::Waive(const NodeId& node) {
  changed_ = true;
  Row& row = RowOf(node);
  row.in_sync.members.clear();
  row.in_sync.tainted = true;
  Appoint(row, node);
  row.unvouched_at = number_;
}

void Proposal::OpenIdleSet(const CopyId& primary) {
  const Row& row = *content().RowOf(primary.node);
  if (row.primary != primary.node || row.in_sync.Admits(primary) || content_.HasData(row)) return;
  RowOf(primary.node).in_sync.members.clear();
  changed_ = true;
}

void Proposal::SetInSync(const Report& sender, const CopySet& set) {
  Row& row = RowOf(sender.seat.node);
  if (row.primary != sender.seat.node || row.elected_process != sender.process) return;
  if (set.term != row.term || CopySet::Compare(set, row.in_sync) <= 0 || !IsSound(set)) return;
  // A replica that was evicted meanwhile is about to erase its copy.
  const auto is_hosted = [this](const CopyId& copy) { return content_.IsHosted(copy.node); };
  if (content_.IsHosted(row.primary) && !std::ranges::all_of(set.members, is_hosted)) return;
  const bool tainted = !set.open() && (set.tainted || row.in_sync.tainted);
  row.in_sync = set;
  row.in_sync.tainted = tainted;
  content_.most_copies = std::max<uint64_t>(content_.most_copies, set.members.size());
  row.most_copies = std::max<uint64_t>(row.most_copies, set.members.size());
  for (const CopyId& copy : set.members) {
    if (Member* member = content_.Find(copy.node)) member->filling = false;
  }
  changed_ = true;
}

// --- Slots ---------------------------------------------------------------------------------------

void Proposal::SetExports(const NodeId& sender, const ExportRequest& request) {
  Row& row = RowOf(sender);
  if (row.primary != sender || request.term != row.term || request.rests_on != row.exports_at)
    return;
  if (request.exports.size() > kMaxExports) return;
  for (const Export& entry : row.exports) {
    const SlotSet kept = Without(entry.slots, ExportedTo(request.exports, entry.to));
    if (!kept.Empty()) row.called_off_at = number_;
  }
  row.exports.clear();
  for (const Export& entry : request.exports) {
    const SlotSet owned = Common(entry.slots, row.slots);
    if (!owned.Empty()) row.exports.push_back({entry.to, owned});
  }
  row.exports_at = number_;
  changed_ = true;
}

void Proposal::Transfer(const SlotSet& slots, const NodeId& to, bool without_data) {
  Row& target = RowOf(to);
  if (Without(slots, target.slots).Empty() && !without_data) return;
  changed_ = true;
  // A primary without slots can have become a witness, though it has replicas.
  if (content_.Find(target.primary)->witness) Appoint(target, to);
  bool forced = without_data || slots.Intersects(content_.orphaned);
  for (const Row& row : content().rows) {
    if (&row == &target || !row.slots.Intersects(slots)) continue;
    Row& source = *content_.Find(row.shard);
    const SlotSet exported = without_data ? SlotSet() : ExportedTo(source.exports, target.shard);
    if (!Without(Common(slots, source.slots), exported).Empty()) {
      source.fenced_at = number_;
      forced = true;
    }
    // Whichever node could keep the source from serving the slots keeps the target from it, too.
    target.seized_at = std::max({target.seized_at, source.seized_at, source.fenced_at});
    target.unvouched_at = std::max(target.unvouched_at, source.unvouched_at);
    target.in_sync.tainted = target.in_sync.tainted || source.in_sync.tainted;
    Strike(source, slots);
  }
  if (forced) {
    target.seized_at = target.unvouched_at = number_;
    target.in_sync.tainted = true;
  }
  // A hosted primary has no requests for exports, by which it would call off those to a lost shard.
  if (without_data && content_.IsHosted(to)) Strike(target, slots);
  content_.orphaned.Remove(slots);
  target.slots.Add(slots);
  target.config_epoch = NextEpoch();
}

void Proposal::Release(Row& row, const SlotSet& slots) {
  if (slots.Empty()) return;
  Strike(row, slots);
  content_.orphaned.Add(slots);
  row.fenced_at = number_;
}

// A request from before a move was called off must not complete a later move of the same slot.
SlotSet Proposal::Importable(const Row& target, uint64_t told) const {
  SlotSet slots = content_.orphaned;
  for (const Row& source : content_.rows) {
    if (source.called_off_at <= told) slots.Add(ExportedTo(source.exports, target.shard));
  }
  return slots;
}

// --- Commands ------------------------------------------------------------------------------------

bool Proposal::IsDue(const NodeId& sender, const MetadataCommand& command) const {
  const Member* member = content_.Find(sender);
  return member != nullptr && member->last_command == command.after && command.id != command.after;
}

void Proposal::Execute(const NodeId& sender, const MetadataCommand& command) {
  changed_ = true;
  const absl::Status result = Carry(sender, command);
  Member* member = content_.Find(sender);
  if (member == nullptr) return;  // The sender has left.
  member->last_command = command.id;
  member->refusal = std::string(result.message());
}

absl::Status Proposal::Carry(const NodeId& sender, const MetadataCommand& command) {
  const bool names_member = content_.Find(command.node) != nullptr;
  const bool recovers = command.kind == Kind::kWaive || command.kind == Kind::kSalvageSlots;
  if (content_.IsHosted(command.node) && !recovers) return absl::NotFoundError("it names no node");
  if (!content_.hosted.empty() && !recovers && !command.slots.Empty())
    return absl::FailedPreconditionError("this cluster places its slots by itself");
  if (command.kind == Kind::kForget) {
    if (Votes(command.node)) return absl::FailedPreconditionError("the node votes");
    if (!names_member) return absl::OkStatus();
    // A node that leaves by itself owns no slots, and knows that.
    if (command.node != sender) content_.removed_at = number_;
    // A worker that is started again is wanted again.
    Remove(command.node, /*retired=*/content_.group);
    return absl::OkStatus();
  }
  if (content_.group) return absl::FailedPreconditionError("a group shares its slots by itself");
  if (!names_member) return absl::NotFoundError("the node that it names is no member");
  if (command.kind == Kind::kRaiseEpoch) {
    const uint64_t step = std::max(command.number, content_.epoch.value + 1) - content_.epoch.value;
    content_.epoch.value += std::min(step, kLongestEpochStep);
    RowOf(sender).config_epoch = content_.epoch;
    return absl::OkStatus();
  }
  if (content_.Find(command.node)->witness)
    return absl::FailedPreconditionError("it names a witness");
  if (command.kind == Kind::kReplicate) return Replicate(sender, command);
  if (command.kind != Kind::kWaive) return ChangeSlots(sender, command);
  if (RowOf(command.node).term.value != command.number) {
    return absl::AbortedError("the shard has had an election since");
  }
  Waive(command.node);
  return absl::OkStatus();
}

absl::Status Proposal::ChangeSlots(const NodeId& sender, const MetadataCommand& command) {
  Row& own = RowOf(sender);
  const bool from_anybody = command.kind == Kind::kTakeSlots || command.kind == Kind::kSalvageSlots;
  if (!from_anybody && own.primary != sender) {
    return absl::FailedPreconditionError("this node is no primary any more");
  }
  SlotSet slots = command.slots;
  if (command.kind == Kind::kAddSlots && slots.Intersects(content_.Owned())) {
    return absl::AlreadyExistsError("a slot has an owner");
  }
  if (command.kind == Kind::kFinishImport) slots = Common(slots, Importable(own, command.number));
  if (command.kind == Kind::kGiveSlots) slots = Common(slots, own.slots);
  if (command.kind == Kind::kRemoveSlots) {
    Release(own, Common(slots, own.slots));
  } else {
    Transfer(slots, command.node, command.kind == Kind::kSalvageSlots);
  }
  return absl::OkStatus();
}

absl::Status Proposal::Replicate(const NodeId& sender, const MetadataCommand& command) {
  const Row& own = RowOf(sender);
  const ShardId from = own.shard, to = content_.Find(command.node)->shard;
  if (from == to) return absl::OkStatus();
  const bool leads = own.primary == sender;
  if (!own.slots.Empty() && leads) return absl::FailedPreconditionError("this node owns slots");
  if (!own.slots.Empty() && !own.in_sync.open() && own.in_sync.Admits({sender, command.number})) {
    return absl::FailedPreconditionError("the copy here is still in the in-sync set");
  }
  // A replica never replicates a replica, so the replicas of a primary go with it.
  content_.Find(sender)->shard = to;
  if (!leads) return absl::OkStatus();
  for (const Member& member : content().members) {
    if (member.shard == from) content_.Find(member.seat.node)->shard = to;
  }
  content_.rows.Erase(from);
  return absl::OkStatus();
}

}  // namespace clusterkit::record
