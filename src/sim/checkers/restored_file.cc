#include "sim/checkers/restored_file.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "metadata/control_message.h"

namespace clusterkit::sim {
namespace {

constexpr uint64_t kAnyVersion = UINT64_MAX;

SlotSet SlotsOfShard(const PersistentState& state, const ShardId& shard) {
  SlotSet slots;
  for (const NodeRecord& node : state.nodes) {
    if (node.shard == shard) slots.Add(state.slots.SlotsOf(node.id));
  }
  return slots;
}

VoteRecord VoteIn(const PersistentState& state, const ShardId& shard) {
  if (!state.ledger) return {};
  const auto vote = std::ranges::find(state.ledger->votes, shard, &VoteRecord::shard);
  return vote == state.ledger->votes.end() ? VoteRecord() : *vote;
}

NodeRecord SelfIn(const PersistentState& state) {
  const auto self = std::ranges::find(state.nodes, state.self, &NodeRecord::id);
  return self == state.nodes.end() ? NodeRecord() : *self;
}

std::shared_ptr<const metadata::Content> AcceptedIn(const PersistentState& state) {
  const std::optional<metadata::Saved> saved = metadata::DecodeSaved(state.record);
  return saved && saved->raft ? saved->raft->accepted->content : nullptr;
}

}  // namespace

std::vector<std::pair<ShardId, Epoch>> ElectionsLost(const PersistentState& last,
                                                     const PersistentState& restored,
                                                     uint64_t disk_identity) {
  std::vector<std::pair<ShardId, Epoch>> lost;
  const std::optional<metadata::Saved> saved = metadata::DecodeSaved(restored.record);
  if (!saved || saved->store != disk_identity) return lost;
  const auto held = AcceptedIn(last), kept = AcceptedIn(restored);
  if (held == nullptr || kept == nullptr) return lost;
  for (const metadata::ShardDescriptor& shard : held->shards) {
    const metadata::ShardDescriptor* before = kept->Find(shard.id);
    if (before != nullptr && before->term < shard.term) lost.emplace_back(shard.id, shard.term);
  }
  return lost;
}

std::vector<LostPromise> PromisesLost(const PersistentState& last,
                                      const PersistentState& restored) {
  std::vector<LostPromise> lost;
  if (!last.record.empty()) return lost;  // A node with metadata is readmitted first.
  const auto add = [&](const ShardId& shard, Epoch term, uint64_t version) {
    SlotSet slots = SlotsOfShard(last, shard);
    slots.Add(SlotsOfShard(restored, shard));
    lost.push_back({shard, slots, term, version});
  };
  // As a voter: its votes, and the in-sync sets that it accepted.
  const VoteLedgerState ledger = last.ledger.value_or(VoteLedgerState());
  for (const VoteRecord& vote : ledger.votes) {
    const VoteRecord kept = VoteIn(restored, vote.shard);
    if (kept.epoch < vote.epoch) {
      add(vote.shard, vote.epoch, kAnyVersion);
    } else if (CopySet::Compare(kept.copies, vote.copies) < 0) {
      add(vote.shard, vote.copies.term, vote.copies.version);
    }
  }
  // As a primary: that it was replaced, or has given slots away.
  const NodeRecord now = SelfIn(last), then = SelfIn(restored);
  SlotSet given = restored.slots.SlotsOf(restored.self);
  given.Remove(last.slots.SlotsOf(last.self));
  if (!given.Empty())
    lost.push_back({then.shard, given, std::max(now.term, then.term), kAnyVersion});
  return lost;
}

}  // namespace clusterkit::sim
