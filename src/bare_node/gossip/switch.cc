#include "bare_node/gossip/switch.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"

namespace clusterkit::metadata {
namespace {

const NodeView* HeadOf(const ShardId& shard, const ClusterView& view) {
  const NodeView* head = view.PrimaryOf(shard);
  if (head != nullptr) return head;
  for (const NodeView* node : view.primaries_without_slots()) {
    if (node->shard == shard && (head == nullptr || node->term > head->term)) head = node;
  }
  return head;
}

CopySet GreatestSet(const ShardDescriptor& shard, const absl::btree_map<NodeId, Seal>& seals) {
  CopySet greatest;
  for (const auto& [id, seal] : seals) {
    for (const HeldSet& held : seal.sets) {
      if (held.shard == shard.id && CopySet::Compare(held.set, greatest) > 0) greatest = held.set;
    }
  }
  return greatest;
}

void ProveSet(ShardDescriptor& shard, const absl::btree_map<NodeId, Seal>& seals,
              bool ledgers_suffice) {
  shard.in_sync = GreatestSet(shard, seals);
  if (!ledgers_suffice && (shard.term.value != 0 || !shard.in_sync.open()))
    shard.in_sync = UnprovenSet(std::max(shard.term, shard.in_sync.term));
}

// A node that is left out may have won an election, or taken slots, that no other node has heard
// of. What the metadata says outranks that, so terms and config epochs never go back at that node.
void OutrankAbsent(Content& content) {
  const auto absent = [](const Member& member) { return member.id.storage_id == 0; };
  if (std::ranges::none_of(content.members, absent)) return;
  content.epoch.value += kEpochGap;
  for (ShardDescriptor& shard : content.shards) {
    shard.config_epoch = {++content.epoch.value};
    const auto misses = [&](const Member& member) {
      return absent(member) && member.shard == shard.id;
    };
    if (std::ranges::any_of(content.members, misses)) shard.term = shard.config_epoch;
  }
}

}  // namespace

uint64_t DigestOfConfiguration(const ClusterView& view) {
  uint64_t digest = 0;
  const auto mix = [&](uint64_t word) { digest = (digest ^ word ^ digest >> 32) * 0x100000001b3; };
  for (const NodeId& voter : view.voters()) std::ranges::for_each(voter.bytes, mix);
  for (const NodeView* owner : view.slot_owners()) {
    std::ranges::for_each(owner->id.bytes, mix);
    std::ranges::for_each(owner->shard.bytes, mix);
    mix(owner->term.value);
    mix(view.slots().SlotsOf(owner->id).Digest());
  }
  return digest | 1;
}

VersionPtr FirstVersion(const ClusterView& view, const Ballot& ballot,
                        absl::FunctionRef<bool(const NodeId&)> takes_part) {
  auto content = std::make_shared<Content>();
  content->phase = Content::Phase::kSealing;
  content->round = ballot.round;
  std::vector<MemberId> voters;
  for (const auto& node : view.nodes()) {
    const bool present = takes_part(node->id);
    const NodeView* head = node->shard.IsZero() ? nullptr : HeadOf(node->shard, view);
    if (head == nullptr && !present && node->slot_count == 0) continue;
    if (head == nullptr || (head != node.get() && node->slot_count > 0)) return nullptr;
    const MemberId id{node->id, present ? kInitialStorageId : 0};
    content->members.Insert(
        {id, node->shard, node->bus, node->client, node->voting == Voting::kWitness});
    content->epoch = std::max({content->epoch, node->term, node->config_epoch});
    if (present && view.IsVoter(node->id)) voters.push_back(id);
    if (head != node.get()) continue;
    content->shards.Insert(
        {node->shard, node->id, node->term, node->config_epoch, view.slots().SlotsOf(node->id)});
  }
  if (static_cast<int>(voters.size()) < view.Quorum()) return nullptr;

  const Version first{ballot.cluster, {1, 1}, VoterList(std::move(voters)), std::move(content)};
  return IsSound(first) ? std::make_shared<const Version>(first) : nullptr;
}

bool AgreesWithSelf(const Content& first, const ClusterView& view) {
  const NodeView& self = view.self();
  const ShardDescriptor* shard = first.ShardOf(self.id);
  if (shard == nullptr || shard->id != self.shard || self.term > shard->term) return false;
  if (shard->primary != self.id) return self.slot_count == 0;
  return self.role == Role::kPrimary && self.term == shard->term &&
         view.slots().SlotsOf(self.id) == shard->slots;
}

Content InForce(Content first, const absl::btree_map<NodeId, Seal>& seals, size_t old_voters) {
  first.phase = Content::Phase::kInForce;
  first.most_copies =
      static_cast<uint64_t>(std::ranges::count(first.members, false, &Member::witness));
  size_t admitted = 0;
  // Beside voters with sets, one without any may have lost them, or be new.
  const bool has_sets =
      std::ranges::any_of(seals, [](const auto& seal) { return !seal.second.sets.empty(); });
  for (const auto& [id, seal] : seals) {
    admitted += seal.admitted && (!has_sets || !seal.sets.empty()) ? 1 : 0;
    old_voters = std::max<size_t>(old_voters, seal.former_voters);
    first.epoch = std::max(first.epoch, seal.epoch);
  }
  // Half of the voters meet each majority.
  for (ShardDescriptor& shard : first.shards) {
    ProveSet(shard, seals, /*ledgers_suffice=*/2 * admitted >= old_voters);
    shard.most_copies = shard.term.value != 0 ? 1 : 0;
    first.epoch = std::max(first.epoch, shard.in_sync.term);
  }
  // A primary may have raised its config epoch unknown to the founder, or share it with another.
  for (ShardDescriptor& shard : first.shards) {
    const auto primary = seals.find(shard.primary);
    if (primary != seals.end())
      shard.config_epoch = std::max(shard.config_epoch, primary->second.config_epoch);
    first.epoch = std::max(first.epoch, shard.config_epoch);
  }
  absl::btree_set<Epoch> used;
  for (ShardDescriptor& shard : first.shards) {
    if (!used.insert(shard.config_epoch).second) shard.config_epoch = {++first.epoch.value};
  }
  OutrankAbsent(first);
  return first;
}

}  // namespace clusterkit::metadata
