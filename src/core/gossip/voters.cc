#include "core/gossip/voters.h"

#include <vector>

#include "clusterkit/failure_detector.h"
#include "core/gossip/lease_grants.h"
#include "core/heartbeats.h"
#include "core/outbox.h"
#include "core/own_shard.h"

namespace clusterkit {

Voters::Voters(const Platform& platform, LeaseGrants& grants, std::optional<VoteLedgerState> ledger)
    : Part(platform),
      shard_(platform.shard),
      detector_(platform.detector),
      outbox_(platform.outbox),
      heartbeats_(platform.heartbeats),
      grants_(grants),
      coordinator_(options_, sets_, std::move(ledger), now_),
      quorum_(options_, sets_) {}

void Voters::Follow() {
  const bool votes = View().IsVoter(table_.self_id());
  if (std::exchange(votes_, votes) && !votes) {
    // This node's answers so far must not be counted with those of its next turn as a voter.
    ++table_.Edit(table_.self_id()).voter_turn;
    heartbeats_.Announce();
  }
  Count();
  followed_ = View().version();
  const bool provisional = coordinator_.VotesProvisionally();
  if (coordinator_.OnView(View(), epoch_.value(), now_)) OnAdmitted();
  // The cluster that this node has joined knows neither this node's term nor its in-sync set.
  if (provisional && coordinator_.Abstaining()) shard_.copy_sets.OnNewRole();
  quorum_.CountOwnAnswer(coordinator_.SupportsOwnLease());
}

void Voters::Count() {
  const ClusterView& view = View();
  const auto version = std::make_pair(view.voters_version(), ledger().doubts_version());
  if (std::exchange(counted_, version) == version) return;
  const auto counts = [this](const NodeView& node) {
    return ledger().Counts(node.shard, node.id, node.term);
  };
  const std::vector<Voter> before = sets_.own_voters();
  if (!sets_.Follow(view, counts)) return;
  coordinator_.OnVoters(view, before);
  sets_.Follow(view, counts);  // OnVoters() may have put some voters in doubt.
  detector_.OnVoters(view.voters());
}

void Voters::OnAdmitted() {
  epoch_.Adopt(ledger().floor());
  detector_.OnVoteTakenOver(now_);
  grants_.SupportAll();
  // Without this save, a restart could leave this node waiting for voters that are gone by then.
  outbox_.SaveFirst();
}

void Voters::Reset(ResetMode mode) {
  std::optional<VoteLedgerState> ledger = coordinator_.state();
  ledger->voter = {};
  if (mode == ResetMode::kHard) ledger.reset();
  coordinator_ = FailoverCoordinator(options_, sets_, std::move(ledger), now_);
}

}  // namespace clusterkit
