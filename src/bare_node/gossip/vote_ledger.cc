#include "bare_node/gossip/vote_ledger.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace clusterkit {

VoteLedger::VoteLedger(VoteLedgerState state, size_t max_entries, Instant rounds_end)
    : max_entries_(max_entries), floor_(state.floor), last_round_end_(rounds_end) {
  for (const VoteRecord& vote : state.votes)
    entries_[vote.shard] = {vote.epoch, vote.candidate, rounds_end};
}

Epoch VoteLedger::LastEpoch(const ShardId& shard) const {
  auto it = entries_.find(shard);
  return it == entries_.end() ? floor_ : std::max(floor_, it->second.epoch);
}

std::optional<absl::Duration> VoteLedger::BlockedFor(const ShardId& shard, const NodeId& candidate,
                                                     Instant now) const {
  auto it = entries_.find(shard);
  if (it == entries_.end() || it->second.candidate == candidate) return std::nullopt;
  if (now >= it->second.round_end) return std::nullopt;
  return it->second.round_end - now;
}

bool VoteLedger::RoundOpen(const ShardId& shard, Instant now) const {
  auto it = entries_.find(shard);
  return it != entries_.end() && now < it->second.round_end;
}

std::vector<VoteRecord> VoteLedger::OpenRounds(Instant now) const {
  std::vector<VoteRecord> open;
  if (now >= last_round_end_) return open;
  for (const auto& [shard, entry] : entries_) {
    if (now < entry.round_end) open.push_back({shard, entry.epoch, entry.candidate});
  }
  return open;
}

Epoch VoteLedger::LastVoteEpoch() const {
  Epoch last;
  for (const auto& [shard, entry] : entries_) last = std::max(last, entry.epoch);
  return last;
}

void VoteLedger::Grant(const ShardId& shard, Epoch epoch, const NodeId& candidate,
                       Instant round_end) {
  CLUSTERKIT_CHECK(epoch > LastEpoch(shard));
  ++promises_;
  Entry& entry = entries_[shard];
  entry.epoch = epoch;
  entry.candidate = candidate;
  entry.round_end = round_end;
  last_round_end_ = std::max(last_round_end_, round_end);
  MakeRoom();
}

void VoteLedger::MakeRoom() {
  if (entries_.size() <= max_entries_) return;
  // Forget the vote whose round ended first, but not what it promised: the floor takes over.
  const auto oldest = std::ranges::min_element(
      entries_, {}, [](const auto& entry) { return entry.second.round_end; });
  RaiseFloor(oldest->second.epoch);
  entries_.erase(oldest);
}

void VoteLedger::EndRound(const ShardId& shard, Epoch epoch, const NodeId& candidate) {
  auto it = entries_.find(shard);
  if (it == entries_.end() || it->second.candidate != candidate) return;
  if (it->second.epoch == epoch) it->second.round_end = Instant::InfinitePast();
}

void VoteLedger::RaiseFloor(Epoch floor) { floor_ = std::max(floor_, floor); }

VoteLedgerState VoteLedger::state() const {
  VoteLedgerState state;
  state.floor = floor_;
  for (const auto& [shard, entry] : entries_)
    state.votes.push_back({shard, entry.epoch, entry.candidate, {}, {entry.epoch, {}, {}}});
  return state;
}

}  // namespace clusterkit
