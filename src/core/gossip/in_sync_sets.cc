#include "core/gossip/in_sync_sets.h"

#include <cstdint>
#include <memory>

#include "core/effect_runner.h"
#include "core/gossip/candidate.h"
#include "core/gossip/voters.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_role.h"
#include "core/own_shard.h"

namespace clusterkit {

InSyncSets::InSyncSets(const Platform& platform, Voters& voters, Candidate& candidate)
    : Part(platform),
      process_(platform.process),
      shard_(platform.shard),
      outbox_(platform.outbox),
      heartbeats_(platform.heartbeats),
      effects_(platform.effects),
      role_(platform.role),
      voters_(voters),
      candidate_(candidate) {}

void InSyncSets::Advance() {
  const std::shared_ptr<const ClusterView> view = SharedView();
  const ShardId shard = self().shard;
  // An importing primary has keys before it owns its first slot.
  const bool has_data = table_.OwnsSlots() || !shard_.slot_marks.open()->HasNoMarks();
  const bool leads = IsPrimary() && has_data && !shard_.data_guard.active();
  const auto leaving = [this](const NodeId& id) {
    return table_.Find(id) != nullptr && table_.facts(id).leaves_shard;
  };
  const CopySets::Decision decision = shard_.copy_sets.Advance(
      *view, {voters_.sets(), shard_.copy.status(), voters_.ledger().VotedIn(shard),
              voters_.ledger().CopiesOf(shard), leaving, leads, now_});
  effects_.Carry(decision);
  // The voters now know this node's data. The operator's override applied to the earlier data.
  const CopySet& agreed = shard_.copy_sets.copies()->agreed;
  if (decision.changed && !agreed.open() && shard_.data_guard.overruled()) {
    shard_.data_guard.OnCopyAccepted();
  }
  if (decision.changed) {
    for (const NodeView* node : view->shard_nodes()) {
      const NodeId& peer = node->id;
      if (leaving(peer) && shard_.copy_sets.LeftOut(peer))
        heartbeats_.Ping(peer);  // The leaving replica waits to hear that it is out of the set.
    }
  }
  if (decision.propose) {
    const VoteLedger::Acceptance own =
        voters_.coordinator().ConsiderCopies(*view, shard, table_.self_id(), *decision.propose);
    if (view->IsVoter(table_.self_id())) {
      shard_.copy_sets.OnAnswer(
          table_.self_id(), voters_.sets().own(),
          {shard, decision.propose->term, decision.propose->version, own.refusal});
    }
    for (const NodeId& voter : view->voters()) {
      if (voter != table_.self_id()) outbox_.SendTo(voter, CopiesProposal{*decision.propose});
    }
  }
  if (decision.stand) candidate_.StandForOwnPlace();
}

void InSyncSets::OnAnswer(const Header& header, const CopiesAnswer& answer) {
  if (answer.shard != self().shard) return;
  shard_.copy_sets.OnAnswer(header.sender, header.voters_digest, answer);
  if (!voters_.sets().Knows(header.voters_digest))
    heartbeats_.Ping(header.sender);  // The pong lists the sender's voters.
}

void InSyncSets::Guard() {
  const DataGuard::Authority authority{voters_.quorum().Confirmed(View(), now_),
                                       shard_.serving.lease()->until() > now_, SafeWritesHere()};
  const DataGuard::Decision decision =
      shard_.data_guard.Advance(table_, View(), shard_.copy.progress(), authority, now_);
  if (decision.begins_history) BeginHistory();
  shard_.serving.FallSilent(decision.silent);
  if (decision.changed) {
    shard_.serving.Revoke();
    heartbeats_.Announce();
    Emit(DataGuardChanged{shard_.data_guard.active(), shard_.data_guard.successor(),
                          shard_.data_guard.steps_down()});
  }
  if (decision.ask.empty()) return;
  for (const NodeId& replica : decision.ask) outbox_.SendTo(replica, StandRequest{});
}

// Returns whether this node's data has all safe writes, as far as this node knows.
DataGuard::SafeWrites InSyncSets::SafeWritesHere() {
  using SafeWrites = DataGuard::SafeWrites;
  const uint64_t copy = shard_.copy.status().copy;
  // A host that names no copy reports by itself whether its data is there. An elected primary has
  // had its data checked by a majority of the voters.
  if (!IsPrimary() || copy == 0 || !shard_.copy.reported() || shard_.copy_sets.elected()) {
    return SafeWrites::kThere;
  }
  // After an operator's takeover, no voter has told this node the in-sync set yet.
  if (voters_.votes() && voters_.coordinator().InheritsVote() && options_.safe_writes)
    return SafeWrites::kUnknown;
  const bool there = voters_.ledger().CopiesOf(self().shard).Admits({table_.self_id(), copy});
  return there ? SafeWrites::kThere : SafeWrites::kMissing;
}

// Begins a new leader epoch, because this primary continues from old data or none. Replicas may
// have higher offsets, and must not look fresher than the writes to come.
void InSyncSets::BeginHistory() {
  // Other primaries may do the same at the same moment, so the epochs are spread at random.
  const uint64_t spread = process_.rng.Below(View().slot_owners().size());
  role_.SetConfigEpoch({topology_.GreatestEpoch().value + 1 + spread},
                       ConfigEpochChanged::Cause::kDataLost, std::nullopt);
  shard_.serving.Revoke();
  voters_.quorum().BeginAnew(now_);
}

}  // namespace clusterkit
