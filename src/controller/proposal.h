// The next version of the metadata, and the rules by which requests change it.

#ifndef CLUSTERKIT_CONTROLLER_PROPOSAL_H_
#define CLUSTERKIT_CONTROLLER_PROPOSAL_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "metadata/control_message.h"

namespace clusterkit::metadata {

// Each request names the state that it rests on, and has no effect if that state has changed. So a
// request may arrive late, or twice. The controller adds what only it knows: who is alive.
//
// Thread-compatible. Models: rows.pml, moves.pml and groups.pml in verification/.
class Proposal {
 public:
  explicit Proposal(const Version& last);

  bool changed() const { return changed_; }
  const VoterList& voters() const { return voters_; }
  // A member or shard that is found here may not show later changes.
  const Content& content() const { return content_; }
  // For changes that need no rule.
  Content& Edit() {
    changed_ = true;
    return content_;
  }
  // The content shares with the last version what has not changed.
  std::shared_ptr<const Content> Take();

  // `member` has its id, addresses and kind. No effect beyond `max_members`.
  void Join(Member member, const JoinRequest& request, size_t max_members);
  void Elect(const ShardId& id, const ElectRequest& request);
  // REQUIRES: the shard exists. `process` is that of the sender.
  void SetInSync(const ReplicaId& sender, uint64_t process, const CopySet& set);
  // The same two for the shard that the member itself is a copy of.
  void Elect(const ElectRequest& request);
  void SetInSync(const Report& sender, const CopySet& set);
  // A shard without data need not wait for the copies that its in-sync set names.
  void OpenIdleSet(const CopyId& primary);
  void SetExports(const NodeId& sender, const ExportRequest& request);
  // Whether the command is the next one of that member.
  bool IsDue(const NodeId& sender, const MetadataCommand& command) const;
  // Carries out or refuses a command that is due, and notes the result for the sender.
  void Execute(const NodeId& sender, const MetadataCommand& command);

  void SetVoters(VoterList voters);
  bool changes_voters() const { return content_.voters_at == number_; }
  bool Votes(const NodeId& node) const;
  // Whether the slots of a shard depend on the member's copy.
  bool HoldsData(const NodeId& node) const;
  // REQUIRES: a member that does not vote.
  void Remove(const NodeId& node, bool retired);
  // Makes a copy the primary of its shard, and gives up the shard's in-sync set.
  void Waive(const ReplicaId& copy);
  // Gives `slots` to the shard of a copy. Slots that were not exported to that shard taint it,
  // and so do all slots `without_data`, and those of a tainted shard.
  void Transfer(const SlotSet& slots, const ReplicaId& to, bool without_data = false);
  // The copy that the command names. REQUIRES: its node is a member.
  ReplicaId CopyNamedBy(const MetadataCommand& command) const;

  // --- Hosted replicas ---------------------------------------------------------------------------
  struct HostedShard {
    ShardId id;
    SlotSet slots;
    std::vector<NodeId> nodes;  // Members. The first has the primary.
  };
  // Makes new shards of slots that have no data.
  void Assign(const std::vector<HostedShard>& shards);
  // Makes a shard without slots, to which `parent` exports those of `child`. No export of a split
  // is ever called off, so a claim holds however late it comes.
  void Split(const ShardId& parent, const HostedShard& child);
  // The shard's log has taken these slots. Those that its parent exports to it become its own.
  void Claim(const ShardId& shard, const SlotSet& slots);
  // Adds a replica at a member, or keeps the one that was leaving.
  void Host(const NodeId& node, const ShardId& shard, bool filling);
  void Evict(ReplicaId replica);
  // A member goes on with another storage id, and so do its replicas.
  void Reassign(const MemberId& node);

  // --- Groups ------------------------------------------------------------------------------------
  // Grants the term, the release and the configuration that a member's report asks for.
  void Answer(const Report& member);
  // Changes the configuration, or with a name in the request a named value.
  void Configure(const NodeId& member, const ConfigRequest& request);
  // Drops the arrivals that a member has seen.
  void Confirm(const Report& member);
  // Another group may have served any slot, so no state that a member keeps counts any more.
  void ForgetOrigins();
  // Asks a member to release slots. REQUIRES: its shard has no revocation.
  void Revoke(const NodeId& member, SlotRuns slots);
  // Takes all slots from a member, and ends its term and its lease. Unless the slots are `fenced`,
  // they are free at once.
  void Seize(const NodeId& member, bool fenced = true);
  void EndFences(uint64_t at);
  // REQUIRES: the slots are neither owned nor fenced.
  void Give(const NodeId& member, const SlotRuns& slots);
  // All later grants get tokens above this one.
  void RaiseTokens(uint64_t above);
  // Renews all grants, if a member's former group had greater tokens. The group keeps its own
  // configuration if it has one, and otherwise takes that of the former group.
  void Inherit(const CarryOver& carry_over);

 private:
  void EvictAll(const NodeId& node);
  void Vacate(const Origin& from, const SlotSet& slots);
  absl::Status Carry(const NodeId& sender, const MetadataCommand& command);
  absl::Status ChangeSlots(const NodeId& sender, const MetadataCommand& command);
  absl::Status Replicate(const NodeId& sender, const MetadataCommand& command);
  SlotSet Importable(const ShardDescriptor& target, uint64_t told) const;
  void Release(ShardDescriptor& shard, const SlotSet& slots);
  // Makes the shard, with this copy as its primary, unless the shard exists.
  void Enter(const ReplicaId& copy, bool hosted);
  void LeaveShard(const ReplicaId& copy);
  void Appoint(ShardDescriptor& shard, const NodeId& primary);
  void Reappoint(ShardDescriptor& shard);
  ShardDescriptor& ShardOf(const NodeId& member) {
    return *content_.Find(content_.Find(member)->shard);
  }
  Epoch NextEpoch() { return {++content_.epoch.value}; }

  uint64_t number_;
  VoterList voters_;
  std::shared_ptr<const Content> last_;
  Content content_;
  bool changed_ = false;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_CONTROLLER_PROPOSAL_H_
