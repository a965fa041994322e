#include "clusterkit/vote_ledger.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace clusterkit {

VoteLedger::VoteLedger(VoteLedgerState state, size_t max_entries, Instant rounds_end)
    : max_entries_(max_entries), floor_(state.floor), last_round_end_(rounds_end) {
  for (const VoteRecord& vote : state.votes) {
    Entry& entry = entries_[vote.shard];
    entry = {vote.epoch, vote.candidate, rounds_end, vote.copies, vote.doubt};
    held_sets_ += vote.copies.term.value != 0 ? 1 : 0;
  }
}

Epoch VoteLedger::VotedIn(const ShardId& shard) const {
  const auto entry = entries_.find(shard);
  return entry == entries_.end() ? floor_ : entry->second.epoch;
}

std::optional<NodeId> VoteLedger::VotedFor(const ShardId& shard) const {
  const auto entry = entries_.find(shard);
  if (entry == entries_.end()) return std::nullopt;
  return entry->second.candidate;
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

bool VoteLedger::Counts(const ShardId& shard, const NodeId& leader, Epoch term) const {
  const auto entry = entries_.find(shard);
  if (entry == entries_.end() || entry->second.doubt.leader != leader) return true;
  return term.value == 0 || term >= entry->second.doubt.undecided;
}

void VoteLedger::Doubt(const ShardId& shard, const NodeId& leader, Epoch term) {
  const auto entry = entries_.find(shard);
  if (entry == entries_.end() || term.value == 0 || term >= entry->second.doubt.undecided) return;
  // If this node voted for the leader itself, an operator had that one take over later.
  if (entry->second.candidate == leader) return;
  entry->second.doubt.leader = leader;
  ++doubts_version_;
}

void VoteLedger::EndDoubt(const ShardId& shard, const NodeId& leader, Epoch term) {
  const auto entry = entries_.find(shard);
  if (entry == entries_.end()) return;
  VoteDoubt& doubt = entry->second.doubt;
  if (doubt.leader == leader && term >= doubt.undecided) doubt.leader = NodeId();
}

Epoch VoteLedger::Undecided(const ShardId& shard) const {
  const auto entry = entries_.find(shard);
  return entry == entries_.end() ? Epoch() : entry->second.doubt.undecided;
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
  entry.doubt.before = std::exchange(entry.doubt.undecided, epoch);
  entry.epoch = epoch;
  entry.candidate = candidate;
  entry.round_end = round_end;
  last_round_end_ = std::max(last_round_end_, round_end);
  MakeRoom();
}

void VoteLedger::MakeRoom() {
  if (entries_.size() - held_sets_ <= max_entries_) return;
  // Forget the vote whose round ended first, but not what it promised: the floor takes over. A set
  // of copies is never forgotten: a vote matters for seconds, a set as long as the shard lives.
  auto oldest = entries_.end();
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    if (entry->second.copies.term.value != 0) continue;
    const bool older =
        oldest == entries_.end() || entry->second.round_end < oldest->second.round_end;
    if (older) oldest = entry;
  }
  RaiseFloor(oldest->second.epoch);
  entries_.erase(oldest);
}

const CopySet& VoteLedger::CopiesOf(const ShardId& shard) const {
  static const auto* const none = new CopySet();
  const auto entry = entries_.find(shard);
  return entry == entries_.end() ? *none : entry->second.copies;
}

void VoteLedger::Hold(Entry& entry, const CopySet& set) {
  held_sets_ += entry.copies.term.value == 0 ? 1 : 0;
  // The primary may have proposed this set before an operator gave writes up.
  const bool stays_tainted = entry.copies.tainted && !set.open();
  entry.copies = set;
  entry.copies.tainted = set.tainted || stays_tainted;
}

VoteLedger::Acceptance VoteLedger::Accept(const ShardId& shard, const NodeId& of,
                                          const CopySet& set) {
  const Epoch voted = VotedIn(shard);
  const CopySet& held = CopiesOf(shard);
  if (set.term == voted && set.term == held.term && set.version == held.version) return {};
  if (set.term.value == 0 || set.term < voted) return {CopiesRefusal::kVotedLater};
  if (CopySet::Compare(set, held) <= 0) return {CopiesRefusal::kHoldsLater};
  if (held.term.value == 0 && held_sets_ >= max_entries_) return {CopiesRefusal::kNoRoom};
  Entry& entry = entries_[shard];
  if (set.term > entry.epoch) {
    entry.epoch = entry.doubt.undecided = set.term;
    entry.candidate = of;
    entry.round_end = Instant::InfinitePast();
  }
  Hold(entry, set);
  ++promises_;
  return {CopiesRefusal::kNone, /*changed=*/true};
}

void VoteLedger::Learn(const VoteRecord& told) {
  if (told.copies.term.value == 0) return;
  const auto found = entries_.find(told.shard);
  const bool has_set = found != entries_.end() && found->second.copies.term.value != 0;
  if (!has_set && held_sets_ >= max_entries_) return;
  Entry& entry = entries_[told.shard];
  if (told.epoch > entry.epoch) {
    entry.epoch = told.epoch;
    entry.candidate = told.candidate;
    entry.round_end = Instant::InfinitePast();
  }
  entry.doubt.undecided = std::max(entry.doubt.undecided, told.copies.term);  // Somebody won it.
  const auto order = CopySet::Compare(told.copies, entry.copies);
  if (order > 0) Hold(entry, told.copies);
  if (order == 0 && told.copies.tainted) entry.copies.tainted = true;
}

void VoteLedger::TaintCopies() {
  for (auto& [shard, entry] : entries_) {
    if (!entry.copies.open()) entry.copies.tainted = true;
  }
}

std::vector<VoteRecord> VoteLedger::CopiesAfter(const std::optional<ShardId>& after,
                                                size_t most) const {
  std::vector<VoteRecord> held;
  auto entry = after ? entries_.upper_bound(*after) : entries_.begin();
  for (; entry != entries_.end() && held.size() < most; ++entry) {
    if (entry->second.copies.term.value != 0) held.push_back(RecordOf(entry->first, entry->second));
  }
  return held;
}

VoteRecord VoteLedger::RecordOf(const ShardId& shard, const Entry& entry) {
  return {shard, entry.epoch, entry.candidate, entry.copies};
}

void VoteLedger::EndRound(const ShardId& shard, Epoch epoch, const NodeId& candidate) {
  auto it = entries_.find(shard);
  if (it == entries_.end() || it->second.candidate != candidate) return;
  if (it->second.epoch == epoch) it->second.round_end = Instant::InfinitePast();
}

void VoteLedger::OnLost(const ShardId& shard, Epoch epoch, const NodeId& candidate) {
  EndRound(shard, epoch, candidate);
  const auto entry = entries_.find(shard);
  if (entry == entries_.end() || entry->second.candidate != candidate) return;
  VoteDoubt& doubt = entry->second.doubt;
  if (doubt.undecided != epoch) return;
  doubt.undecided = std::exchange(doubt.before, Epoch());
  ++doubts_version_;
}

void VoteLedger::OnCandidateSpoke(const ShardId& shard, const NodeId& candidate, Epoch term,
                                  Instant sent) {
  const auto entry = entries_.find(shard);
  if (entry == entries_.end() || entry->second.candidate != candidate) return;
  if (term < entry->second.epoch && sent > entry->second.round_end) {
    OnLost(shard, entry->second.epoch, candidate);
  }
}

void VoteLedger::OnForgotten(const NodeId& candidate) {
  for (const auto& [shard, entry] : entries_) OnLost(shard, entry.epoch, candidate);
}

void VoteLedger::RaiseFloor(Epoch floor) { floor_ = std::max(floor_, floor); }

VoteLedgerState VoteLedger::state() const {
  VoteLedgerState state;
  state.floor = floor_;
  for (const auto& [shard, entry] : entries_) {
    state.votes.push_back(RecordOf(shard, entry));
    state.votes.back().doubt = entry.doubt;
  }
  return state;
}

}  // namespace clusterkit
