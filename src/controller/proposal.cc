#include "controller/proposal.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "metadata/bootstrap/carry_over.h"
#include "metadata/stored_ids.h"
#include "slots/slot_sets.h"

namespace clusterkit::metadata {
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

void Strike(ShardDescriptor& shard, const SlotSet& slots) {
  shard.slots.Remove(slots);
  for (Export& entry : shard.exports) entry.slots.Remove(slots);
  std::erase_if(shard.exports, [](const Export& entry) { return entry.slots.Empty(); });
}

void EndTenure(ShardDescriptor& shard) {
  shard.tenure = 0;
  shard.arrivals.clear();
}

// REQUIRES: the shard has just got a new config epoch.
void BeginTenure(ShardDescriptor& shard) {
  EndTenure(shard);
  shard.tenure = shard.config_epoch.value;
}

// Arrivals stay until their members confirm them, and the metadata must still fit into a frame.
bool HasTooManyArrivals(const Content& content, const ShardDescriptor& grown) {
  constexpr size_t kMaxBytes = 512 << 10, kBytesOfEntry = 64, kBytesOfRun = 6;
  size_t bytes = 0;
  for (const ShardDescriptor& shard : content.shards) {
    for (const Succession& one : shard.arrivals)
      bytes += kBytesOfEntry + kBytesOfRun * one.slots.Ranges().size();
  }
  return bytes > kMaxBytes || grown.arrivals.size() > kMaxSuccessions;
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
  content_.shards.ShareWith(last_->shards);
  return std::make_shared<Content>(std::move(content_));
}

// --- Members -------------------------------------------------------------------------------------

void Proposal::Join(Member member, const JoinRequest& request, size_t max_members) {
  const NodeId id = member.id.node;
  const ShardDescriptor* wanted = content_.Find(request.shard);
  if (wanted != nullptr && wanted->hosted) return;
  if (content_.group && wanted != nullptr && wanted->primary != id) return;
  Member* known = content_.Find(id);
  // The formats could not tell such a node from the replica.
  if (known == nullptr && !FindByStoredIds({id}, content_).empty()) return;
  if (known != nullptr) {
    if (known->id.storage_id != request.replaces || known->id == member.id) return;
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
    Reassign(member.id);
    if (content_.group) Seize(id);
    content_.removed_at = number_;  // The former storage id may hold a lease, and answers no more.
    if (!request.anew || request.shard.IsZero()) {
      if (ShardOf(id).primary == id) Reappoint(ShardOf(id));
      return;
    }
    EvictAll(id);
    LeaveShard({id, known->shard});
  }
  known->shard = request.shard;
  Enter({id, request.shard}, /*hosted=*/false);
  if (ShardOf(id).primary == id && !known->witness && !request.slots.Empty() && !content_.group)
    Transfer(Without(request.slots, content_.Owned()), {id, request.shard});
}

void Proposal::Enter(const ReplicaId& copy, bool hosted) {
  if (content_.Find(copy.shard) != nullptr) return;
  ShardDescriptor descriptor{.id = copy.shard, .primary = copy.node, .hosted = hosted};
  descriptor.config_epoch = NextEpoch();
  descriptor.fenced_at = number_;
  content_.shards.Insert(std::move(descriptor));
}

// The successor of a primary is not elected by this: it leads only if its copy is in sync.
void Proposal::LeaveShard(const ReplicaId& copy) {
  ShardDescriptor& shard = *content_.Find(copy.shard);
  if (shard.primary != copy.node) return;
  std::optional<NodeId> successor;
  const auto consider = [&](const NodeId& node) {
    if (node != copy.node && (!successor || Names(shard.in_sync, node))) successor = node;
  };
  for (const Replica& other : content().ReplicasOf(shard.id)) consider(other.id.node);
  if (!shard.hosted) {
    for (const Member& other : content().members) {
      if (other.shard == shard.id) consider(other.id.node);
    }
  }
  if (successor) return Appoint(shard, *successor);
  content_.orphaned.Add(shard.slots);
  content_.shards.Erase(shard.id);
}

void Proposal::Appoint(ShardDescriptor& shard, const NodeId& primary) {
  shard.primary = primary;
  shard.successor = {};
  if (shard.hosted) content_.hosted.Find(shard.primary_id())->leaving = false;
  shard.term = shard.config_epoch = NextEpoch();
  shard.elected_process = shard.elected_copy = 0;
  shard.unclean = false;
  shard.fenced_at = number_;
}

// The primary has a new storage id. Its former storage id may still run, and waits for no copy at
// "its" node.
void Proposal::Reappoint(ShardDescriptor& shard) {
  Appoint(shard, NodeId(shard.primary));
  shard.unvouched_at = number_;
}

void Proposal::Remove(const NodeId& node, bool retired) {
  changed_ = true;
  if (content_.group) Seize(node);
  EvictAll(node);
  LeaveShard({node, content().Find(node)->shard});
  content_.members.Erase(node);
  if (content_.departed.size() == kMaxDeparted) content_.departed.erase(content_.departed.begin());
  content_.departed.push_back({node, retired});
}

void Proposal::SetVoters(VoterList voters) {
  voters_ = std::move(voters);
  Edit().voters_at = number_;
}

bool Proposal::Votes(const NodeId& node) const {
  return std::ranges::binary_search(voters_, node, {}, &MemberId::node);
}

bool Proposal::HoldsData(const NodeId& node) const {
  const ShardDescriptor& shard = *content_.ShardOf(node);
  return (shard.primary == node && !shard.slots.Empty()) || !content_.HostedBy(node).empty() ||
         (Names(shard.in_sync, node) && content_.HasData(shard));
}

// --- Primaries and in-sync sets ------------------------------------------------------------------

void Proposal::Elect(const ElectRequest& request) {
  if (const Member* member = content().Find(request.candidate)) Elect(member->shard, request);
}

void Proposal::Elect(const ShardId& id, const ElectRequest& request) {
  if (!content_.Has({request.candidate, id}) || content_.group) return;
  ShardDescriptor& shard = *content_.Find(id);
  const bool own_place = request.cause >= ElectRequest::Cause::kOwnPlace;
  if (own_place != (shard.primary == request.candidate)) return;
  if (request.cause == ElectRequest::Cause::kNewHistory) {
    if (request.rests_on != shard.config_epoch) return;
    shard.config_epoch = NextEpoch();
    changed_ = true;
    return;
  }
  const bool in_sync = shard.in_sync.Admits({request.candidate, request.copy});
  if (request.rests_on != shard.term || (!in_sync && !request.anyway)) return;
  changed_ = true;
  const uint64_t fenced_before = shard.fenced_at;
  Appoint(shard, request.candidate);
  if (own_place) shard.fenced_at = fenced_before;  // The primary keeps its lease.
  shard.elected_process = request.process;
  shard.elected_copy = request.copy;
  shard.most_copies = std::max<uint64_t>(shard.most_copies, 1);
  // No former primary of a shard that waits for its first slots has anything to serve.
  const bool has_served = !shard.slots.Empty() || !content_.IsSplitting(shard);
  if (has_served && (!in_sync || shard.in_sync.open())) shard.unvouched_at = number_;
  shard.in_sync.tainted = shard.in_sync.tainted || !in_sync;
  shard.unclean = !in_sync || (shard.in_sync.open() && shard.in_sync.tainted);
}

void Proposal::Waive(const ReplicaId& copy) {
  changed_ = true;
  ShardDescriptor& shard = *content_.Find(copy.shard);
  shard.in_sync.members.clear();
  shard.in_sync.tainted = true;
  Appoint(shard, copy.node);
  shard.unvouched_at = number_;
}

void Proposal::OpenIdleSet(const CopyId& primary) {
  const ShardDescriptor& shard = *content().ShardOf(primary.node);
  if (shard.primary != primary.node || shard.in_sync.Admits(primary) || content_.HasData(shard))
    return;
  ShardOf(primary.node).in_sync.members.clear();
  changed_ = true;
}

void Proposal::SetInSync(const Report& sender, const CopySet& set) {
  SetInSync({sender.id.node, content().Find(sender.id.node)->shard}, sender.process, set);
}

void Proposal::SetInSync(const ReplicaId& sender, uint64_t process, const CopySet& set) {
  ShardDescriptor& shard = *content_.Find(sender.shard);
  if (shard.primary != sender.node || shard.elected_process != process) return;
  if (set.term != shard.term || CopySet::Compare(set, shard.in_sync) <= 0 || !IsSound(set)) return;
  // A replica that was evicted meanwhile is about to erase its copy.
  const auto is_hosted = [&](const CopyId& copy) { return content_.Has({copy.node, shard.id}); };
  if (shard.hosted && !std::ranges::all_of(set.members, is_hosted)) return;
  const bool tainted = !set.open() && (set.tainted || shard.in_sync.tainted);
  shard.in_sync = set;
  shard.in_sync.tainted = tainted;
  content_.most_copies = std::max<uint64_t>(content_.most_copies, set.members.size());
  shard.most_copies = std::max<uint64_t>(shard.most_copies, set.members.size());
  for (const CopyId& copy : set.members) {
    if (shard.hosted) content_.hosted.Find(ReplicaId{copy.node, shard.id})->filling = false;
  }
  changed_ = true;
}

// --- Slots ---------------------------------------------------------------------------------------

void Proposal::SetExports(const NodeId& sender, const ExportRequest& request) {
  ShardDescriptor& shard = ShardOf(sender);
  if (shard.primary != sender || request.term != shard.term || request.rests_on != shard.exports_at)
    return;
  if (request.exports.size() > kMaxExports) return;
  for (const Export& entry : shard.exports) {
    const SlotSet kept = Without(entry.slots, ExportedTo(request.exports, entry.to));
    if (!kept.Empty()) shard.called_off_at = number_;
  }
  shard.exports.clear();
  for (const Export& entry : request.exports) {
    const SlotSet owned = Common(entry.slots, shard.slots);
    if (!owned.Empty()) shard.exports.push_back({entry.to, owned});
  }
  shard.exports_at = number_;
  changed_ = true;
}

void Proposal::Transfer(const SlotSet& slots, const ReplicaId& to, bool without_data) {
  ShardDescriptor& target = *content_.Find(to.shard);
  if (Without(slots, target.slots).Empty() && !without_data) return;
  changed_ = true;
  // A primary without slots can have become a witness, though it has replicas.
  if (!target.hosted && content().Find(target.primary)->witness) Appoint(target, to.node);
  bool forced = without_data || slots.Intersects(content_.orphaned);
  for (const ShardDescriptor& shard : content().shards) {
    if (&shard == &target || !shard.slots.Intersects(slots)) continue;
    ShardDescriptor& source = *content_.Find(shard.id);
    const SlotSet exported = without_data ? SlotSet() : ExportedTo(source.exports, target.id);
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
  if (without_data && target.hosted) Strike(target, slots);
  content_.orphaned.Remove(slots);
  target.slots.Add(slots);
  target.config_epoch = NextEpoch();
}

void Proposal::Release(ShardDescriptor& shard, const SlotSet& slots) {
  if (slots.Empty()) return;
  Strike(shard, slots);
  content_.orphaned.Add(slots);
  shard.fenced_at = number_;
}

// A request from before a move was called off must not complete a later move of the same slot.
SlotSet Proposal::Importable(const ShardDescriptor& target, uint64_t told) const {
  SlotSet slots = content_.orphaned;
  for (const ShardDescriptor& source : content_.shards) {
    if (source.called_off_at <= told) slots.Add(ExportedTo(source.exports, target.id));
  }
  return slots;
}

// --- Commands ------------------------------------------------------------------------------------

bool Proposal::IsDue(const NodeId& sender, const MetadataCommand& command) const {
  const Member* member = content_.Find(sender);
  // A member that leaves may have been given slots meanwhile, and must say where their state is.
  if (member != nullptr && content_.group && command.kind == Kind::kForget &&
      command.node == sender && !content_.ShardOf(sender)->slots.Empty())
    return false;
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

ReplicaId Proposal::CopyNamedBy(const MetadataCommand& command) const {
  return {command.node,
          command.shard.IsZero() ? content_.Find(command.node)->shard : command.shard};
}

absl::Status Proposal::Carry(const NodeId& sender, const MetadataCommand& command) {
  const bool names_replica = !command.shard.IsZero();
  const bool names_member =
      content_.Find(command.node) != nullptr && content_.Has(CopyNamedBy(command));
  const bool recovers = command.kind == Kind::kWaive || command.kind == Kind::kSalvageSlots;
  if (names_replica && !recovers) return absl::NotFoundError("it names no node");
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
    ShardOf(sender).config_epoch = content_.epoch;
    return absl::OkStatus();
  }
  if (!names_replica && content_.Find(command.node)->witness)
    return absl::FailedPreconditionError("it names a witness");
  if (command.kind == Kind::kReplicate) return Replicate(sender, command);
  if (command.kind != Kind::kWaive) return ChangeSlots(sender, command);
  if (content_.Find(CopyNamedBy(command).shard)->term.value != command.number) {
    return absl::AbortedError("the shard has had an election since");
  }
  Waive(CopyNamedBy(command));
  return absl::OkStatus();
}

absl::Status Proposal::ChangeSlots(const NodeId& sender, const MetadataCommand& command) {
  ShardDescriptor& own = ShardOf(sender);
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
    Transfer(slots, CopyNamedBy(command), command.kind == Kind::kSalvageSlots);
  }
  return absl::OkStatus();
}

absl::Status Proposal::Replicate(const NodeId& sender, const MetadataCommand& command) {
  const ShardDescriptor& own = ShardOf(sender);
  const ShardId from = own.id, to = content_.Find(command.node)->shard;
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
    if (member.shard == from) content_.Find(member.id.node)->shard = to;
  }
  content_.shards.Erase(from);
  return absl::OkStatus();
}

void Proposal::Assign(const std::vector<HostedShard>& shards) {
  changed_ = true;
  for (const HostedShard& shard : shards) {
    bool tainted = false;  // A recovery has given the slots to a node.
    for (ShardDescriptor& descriptor : content_.shards) {
      tainted = tainted || (descriptor.in_sync.tainted && descriptor.slots.Intersects(shard.slots));
      descriptor.slots.Remove(shard.slots);
    }
    for (const NodeId& node : shard.nodes) Host(node, shard.id, /*filling=*/false);
    ShardDescriptor& descriptor = *content_.Find(shard.id);
    descriptor.slots = shard.slots;
    descriptor.most_copies = shard.nodes.size();
    descriptor.in_sync.tainted = tainted;
  }
}

void Proposal::Split(const ShardId& parent, const HostedShard& child) {
  for (const NodeId& node : child.nodes) Host(node, child.id, /*filling=*/false);
  ShardDescriptor& shard = *content_.Find(child.id);
  shard.parent = parent;
  shard.most_copies = std::max<uint64_t>(child.nodes.size(), content_.Find(parent)->most_copies);
  content_.Find(parent)->exports = {{child.id, child.slots}};
}

void Proposal::Claim(const ShardId& shard, const SlotSet& slots) {
  const ShardDescriptor& descriptor = *content_.Find(shard);
  if (!content_.IsSplitting(descriptor)) return;
  Transfer(Common(slots, content_.Find(descriptor.parent)->exports.front().slots),
           descriptor.primary_id());
}

void Proposal::Host(const NodeId& node, const ShardId& shard, bool filling) {
  const ReplicaId id{node, shard};
  changed_ = true;
  if (Replica* known = content_.hosted.Find(id)) {
    known->leaving = false;
    return;
  }
  content_.hosted.Insert(
      {.id = id, .storage_id = content().Find(node)->id.storage_id, .filling = filling});
  Enter(id, /*hosted=*/true);
}

void Proposal::Evict(ReplicaId replica) {
  changed_ = true;
  const ShardId& shard = replica.shard;
  if (ShardDescriptor& descriptor = *content_.Find(shard); descriptor.successor == replica.node)
    descriptor.successor = {};
  LeaveShard(replica);
  if (content().Find(shard) == nullptr) {
    for (ShardDescriptor& descriptor : content_.shards)
      std::erase_if(descriptor.exports, [&](const Export& entry) { return entry.to == shard; });
  }
  content_.hosted.Erase(replica);
}

void Proposal::EvictAll(const NodeId& node) {
  for (const ShardId& shard : content_.HostedBy(node)) Evict({node, shard});
}

void Proposal::Reassign(const MemberId& node) {
  content_.Find(node.node)->id = node;
  for (const ShardId& id : content_.HostedBy(node.node)) {
    Replica& replica = *content_.hosted.Find(ReplicaId{node.node, id});
    if (std::exchange(replica.storage_id, node.storage_id) == node.storage_id) continue;
    if (ShardDescriptor& shard = *content_.Find(id); shard.primary == node.node) Reappoint(shard);
  }
}

void Proposal::Answer(const Report& member) {
  using State = OwnerReport::State;
  const NodeId& id = member.id.node;
  const OwnerReport& owner = *member.owner;
  if (owner.config) Configure(id, *owner.config);
  const ShardDescriptor& shard = *content().ShardOf(id);
  if (owner.term != shard.term) return;
  if (owner.state == State::kAsks) {
    // The shard keeps its slots: the former process is dead, or is the one that asks.
    ShardDescriptor& elected = ShardOf(id);
    elected.term = elected.config_epoch = NextEpoch();
    if (elected.elected_process != member.process || elected.tenure == 0) BeginTenure(elected);
    elected.elected_process = member.process;
    changed_ = true;
    return;
  }
  if (shard.tenure == 0 && shard.elected_process == member.process) {
    ShardOf(id).tenure = NextEpoch().value;  // A merge or a controller of release 0.4 has ended it.
    changed_ = true;
  }
  // A member must have seen all slots that it gives up, or it could not say where their state is.
  const bool resigned = owner.state == State::kResigned && !shard.slots.Empty() &&
                        owner.config_epoch == shard.config_epoch;
  const bool released = shard.revocation && shard.revocation->at == owner.released;
  const bool keeps = shard.revocation && owner.kept && shard.revocation->at == owner.kept->at;
  if (!resigned && !released && !keeps) return;
  SlotSet slots = resigned ? shard.slots : shard.revocation->slots;
  if (!resigned && !released) slots.Remove(owner.kept->slots);
  ShardDescriptor& freed = ShardOf(id);
  freed.slots.Remove(slots);
  freed.revocation.reset();
  if (!slots.Empty()) freed.config_epoch = NextEpoch();
  for (const Succession& told : owner.successions) {
    Vacate(told.from, Common(told.slots, slots));
    slots.Remove(told.slots);
  }
  Vacate({id}, slots);
  changed_ = true;
}

void Proposal::Vacate(const Origin& from, const SlotSet& slots) {
  if (!slots.Empty() && content_.vacancies.size() < kMaxSuccessions)
    content_.vacancies.push_back({from, slots});
}

void Proposal::Confirm(const Report& member) {
  const ShardDescriptor& shard = *content().ShardOf(member.id.node);
  const auto is_seen = [&](const Succession& one) { return one.at <= member.owner->config_epoch; };
  if (shard.elected_process == member.process && member.owner->term == shard.term &&
      std::ranges::any_of(shard.arrivals, is_seen))
    std::erase_if(ShardOf(member.id.node).arrivals, is_seen);
}

void Proposal::ForgetOrigins() {
  Edit().vacancies.clear();
  for (ShardDescriptor& shard : content_.shards) EndTenure(shard);
}

void Proposal::Configure(const NodeId& member, const ConfigRequest& request) {
  const uint64_t last = content().Find(member)->config_answer.value_or(ConfigAnswer()).id;
  if (request.after != last || request.id == last) return;
  GroupConfig next = content_.config != nullptr ? *content_.config : GroupConfig();
  const uint64_t version = next.VersionOfValue();
  const std::string& name = request.expected.name;
  const bool holds = name.empty() ? request.if_version.value_or(version) == version
                                  : next.Find(name) == request.expected.value.bytes;
  ++next.version;
  if (name.empty()) {
    next.value = request.value;
    next.value_version.reset();
  } else {
    std::erase_if(next.named, [&](const NamedValue& one) { return one.name == name; });
    if (!request.value.bytes.empty()) next.named.push_back({name, request.value});
    next.value_version = version;
  }
  const bool applies = holds && next.IsSound();
  Edit().Find(member)->config_answer = {request.id, applies ? next.version : 0, holds && !applies};
  if (applies) content_.config = std::make_shared<GroupConfig>(std::move(next));
}

void Proposal::Revoke(const NodeId& member, SlotRuns slots) {
  changed_ = true;
  ShardOf(member).revocation = {number_, std::move(slots)};
}

void Proposal::Seize(const NodeId& member, bool fenced) {
  changed_ = true;
  ShardDescriptor& shard = ShardOf(member);
  if (fenced && !shard.slots.Empty()) content_.fences.push_back({number_, member, shard.slots});
  Vacate({.owner = member, .tenure = shard.tenure}, shard.slots);
  EndTenure(shard);
  shard.slots = {};
  shard.revocation.reset();
  Appoint(shard, member);
}

void Proposal::EndFences(uint64_t at) {
  std::erase_if(Edit().fences, [at](const Fence& fence) { return fence.at == at; });
}

// No former owner is left, so the member keeps its lease, and with it the slots that it has.
void Proposal::Give(const NodeId& member, const SlotRuns& slots) {
  changed_ = true;
  ShardDescriptor& shard = ShardOf(member);
  shard.slots.Add(slots);
  shard.config_epoch = NextEpoch();
  if (shard.tenure == 0) BeginTenure(shard);
  SlotSet unknown = slots;
  for (Succession& vacancy : content_.vacancies) {
    if (!vacancy.slots.Intersects(unknown)) continue;
    const SlotSet arriving = Common(vacancy.slots, unknown);
    shard.arrivals.push_back({vacancy.from, arriving, shard.config_epoch});
    vacancy.slots.Remove(arriving);
    unknown.Remove(arriving);
  }
  std::erase_if(content_.vacancies, [](const Succession& one) { return one.slots.Empty(); });
  if (!unknown.Empty()) shard.arrivals.push_back({{}, unknown, shard.config_epoch});
  if (HasTooManyArrivals(content_, shard)) BeginTenure(shard);
}

void Proposal::RaiseTokens(uint64_t above) {
  if (above > content_.GreatestToken()) Edit().token_base = above - content_.epoch.value;
}

void Proposal::Inherit(const CarryOver& carry_over) {
  Content& content = Edit();
  if (carry_over.token > content.renewed_above) {
    // The gap covers the tokens that the former group has given out unknown to this member.
    RaiseTokens(carry_over.token + kEpochGap);
    content.renewed_above = content.GreatestToken();
    for (ShardDescriptor& shard : content.shards) shard.term = shard.config_epoch = NextEpoch();
    ForgetOrigins();
  }
  const std::shared_ptr<const GroupConfig> own = content.config, theirs = carry_over.config;
  if (!Supersedes(content, theirs)) {
    GroupConfig both = own != nullptr ? *own : *theirs;
    if (both.VersionOfValue() == 0) {  // The group has only named values.
      GroupConfig with_value{both.version, theirs->value, both.named};
      if (theirs->VersionOfValue() != 0 && with_value.IsSound()) both = std::move(with_value);
    }
    for (const NamedValue& one : theirs->named) {
      if (!both.Find(one.name).empty()) continue;
      both.named.push_back(one);
      if (!both.IsSound()) both.named.pop_back();
    }
    content.config = both.Renumbered(theirs->version + 1);
  }
  if (!carry_over.yielded || content.merge.cluster == carry_over.cluster) return;
  const bool dropped =
      theirs != nullptr && theirs->VersionOfValue() != 0 && content.config->value != theirs->value;
  content.merge = {content.merge.count + 1, carry_over.cluster, dropped};
}

}  // namespace clusterkit::metadata
